using Mosaik.Discovery.Gossip.Protocol;

namespace Mosaik.Discovery.Gossip;

/// <summary>
/// A process-wide cache of recent gossip payloads whose message id (content hash) has been verified. The same payload arrives from several
/// neighbors, and a process may host several nodes. A cache hit avoids hashing and copying the payload again.
/// </summary>
/// <remarks>
/// The cache has a young and an old generation. New and recently used payloads go into the young generation. When the young generation is
/// full or has reached <see cref="MaxGenerationAge"/>, it replaces the old generation. Thread-safe.
/// </remarks>
internal sealed class VerifiedPayloadCache
{
    public const int MaxCountPerGeneration = 8192;

    public const int MaxBytesPerGeneration = 4 * 1024 * 1024;

    /// <summary>The age at which the young generation becomes the old one. It is real time in a simulation too, because a miss only repeats a hash.</summary>
    public static readonly TimeSpan MaxGenerationAge = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly TimeProvider _time;
    private Dictionary<MessageId, ReadOnlyMemory<byte>> _youngGeneration = [];
    private Dictionary<MessageId, ReadOnlyMemory<byte>> _oldGeneration = [];
    private long _youngBytes, _youngStartedAt;

    public VerifiedPayloadCache(TimeProvider? time = null)
    {
        _time = time ?? TimeProvider.System;
        _youngStartedAt = _time.GetTimestamp();
    }

    public static VerifiedPayloadCache Shared { get; } = new();

    public int Count
    {
        get
        {
            lock (_lock)
                return _youngGeneration.Count + _oldGeneration.Keys.Count(id => !_youngGeneration.ContainsKey(id));
        }
    }

    /// <summary>Returns the cached payload for the id if it equals <paramref name="content"/>.</summary>
    public bool TryGet(MessageId id, ReadOnlySpan<byte> content, out ReadOnlyMemory<byte> payload)
    {
        lock (_lock)
        {
            if (_youngGeneration.TryGetValue(id, out payload))
                return content.SequenceEqual(payload.Span);
            if (!_oldGeneration.TryGetValue(id, out payload) || !content.SequenceEqual(payload.Span))
                return false;
            AddToYoungGeneration(id, payload);
            return true;
        }
    }

    /// <summary>Caches a payload whose id has been verified. The bytes must not change afterward.</summary>
    public void Add(MessageId id, ReadOnlyMemory<byte> payload)
    {
        lock (_lock)
            AddToYoungGeneration(id, payload);
    }

    /// <summary>Releases all memory, so that a simulation can measure its heap independently of real time.</summary>
    public void Clear()
    {
        lock (_lock)
            (_youngGeneration, _oldGeneration, _youngBytes) = ([], [], 0);
    }

    private void AddToYoungGeneration(MessageId id, ReadOnlyMemory<byte> payload)
    {
        if (!_youngGeneration.TryAdd(id, payload))
            return;
        _youngBytes += payload.Length;
        if (_youngGeneration.Count < MaxCountPerGeneration && _youngBytes < MaxBytesPerGeneration && _time.GetElapsedTime(_youngStartedAt) < MaxGenerationAge)
            return;
        _oldGeneration = _youngGeneration;
        _youngGeneration = [];
        _youngBytes = 0;
        _youngStartedAt = _time.GetTimestamp();
    }
}
