using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>
/// Assigns sequence numbers to a node's broadcast messages, and keeps a replay buffer for listeners that connect late or reconnect
/// (docs/protocol/streams.md#broadcasts).
/// </summary>
/// <param name="session">A random session id.</param>
internal sealed class SpeakerCore(ulong session)
{
    public const int MaxRecentDatums = 4096;
    public const int MaxRecentBytes = 1024 * 1024;

    /// <summary>The maximum age of a message in the replay buffer.</summary>
    public static readonly TimeSpan MaxRecentAge = TimeSpan.FromSeconds(30);

    private readonly Queue<(byte[] Message, TimeSpan SentAt, PeerId[]? To)> _recent = new();
    private long _recentBytes;
    private ulong _last;
    private TimeSpan _forgottenSaidAt, _lastSaidAt;

    /// <summary>Higher replay buffer limits for the join period, during which the first listeners may still be connecting.</summary>
    public (TimeSpan Until, int Datums, long Bytes) Joining { get; init; }

    /// <summary>Returns whether a message was sent within <see cref="MaxRecentAge"/>.</summary>
    public bool HasRecent(TimeSpan now) => _last > 0 && now - _lastSaidAt <= MaxRecentAge;

    /// <summary>Assigns the next sequence number to a message, and adds it to the replay buffer.</summary>
    /// <param name="message">The payload, preceded by space for the header. The array is retained.</param>
    /// <param name="now">The time.</param>
    /// <param name="to">The peers to which it is replayed; null for all.</param>
    public void Say(byte[] message, TimeSpan now, PeerId[]? to = null)
    {
        _lastSaidAt = now;
        new SpeechHeader(SpeechKind.Datum, ++_last).Write(message);
        _recent.Enqueue((message, now, to));
        _recentBytes += message.Length;
        Forget(now);
    }

    /// <summary>Returns the preamble for a new connection: an Opening header and the replayed messages.</summary>
    /// <param name="now">The time.</param>
    /// <param name="listener">The listener if it is addressable. Null replays every message, because earlier releases report skipped numbers as gaps.</param>
    public List<byte[]> Open(TimeSpan now, PeerId? listener = null)
    {
        Forget(now);
        var number = _last - (ulong)_recent.Count;
        List<byte[]> messages = [new SpeechHeader(SpeechKind.Opening, number, number == 0 ? default : now - _forgottenSaidAt, session).Encode()];
        foreach (var (message, saidAt, to) in _recent)
        {
            number++;
            if (listener is not { } peer || to is null || to.Contains(peer))
                messages.Add(new SpeechHeader(SpeechKind.Repetition, number, now - saidAt).Encode(message.AsSpan(SpeechHeader.DatumLength)));
        }

        return messages;
    }

    /// <summary>Returns the final message of a connection that closes gracefully.</summary>
    /// <param name="isComplete">
    /// Whether the listener is addressable and was sent all its messages. The sequence number is then 0, so that it reports no gap.
    /// </param>
    public byte[] Close(bool isComplete = false) => new SpeechHeader(SpeechKind.Farewell, isComplete ? 0 : _last).Encode();

    /// <summary>Discards the messages that exceed the limits.</summary>
    public void Forget(TimeSpan now)
    {
        var (maxDatums, maxBytes) = now < Joining.Until
            ? (Math.Max(Joining.Datums, MaxRecentDatums), Math.Max(Joining.Bytes, MaxRecentBytes))
            : (MaxRecentDatums, MaxRecentBytes);
        while (_recent.TryPeek(out var oldest)
            && (_recent.Count > maxDatums || _recentBytes > maxBytes || now - oldest.SentAt > MaxRecentAge))
        {
            _recent.Dequeue();
            _recentBytes -= oldest.Message.Length;
            _forgottenSaidAt = oldest.SentAt;
        }

        Invariant.Holds((ulong)_recent.Count <= _last && _recentBytes >= 0 && _recentBytes <= maxBytes);
    }
}
