using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Signatures;

/// <summary>An LRU cache of successfully verified (key, digest, signature) triples. Failures are not cached.</summary>
/// <remarks>
/// Verification results do not depend on the node, so all nodes in a process share one cache. The cache also holds weak references to the
/// verified peer entries, so that those nodes can share the immutable entry objects. Peers sign a new entry several times per minute,
/// so adding a triple also evicts those that have not been used for <see cref="MaxIdleTime"/>. Thread-safe.
/// </remarks>
internal sealed class SignatureCache
{
    public const int DefaultCapacity = 16_384;

    /// <summary>The time after which an unused triple is evicted. It is real time in a simulation too, because a miss only repeats a verification.</summary>
    public static readonly TimeSpan MaxIdleTime = TimeSpan.FromMinutes(2);

    private readonly Lock _lock = new();
    private readonly int _capacity;
    private readonly TimeProvider _time;
    private readonly Dictionary<Triple, LinkedListNode<Item>> _byTriple = [];
    private readonly Dictionary<Signature, LinkedListNode<Item>> _bySignature = []; // only items with a shared entry
    private readonly LinkedList<Item> _lruList = new();

    public SignatureCache(int capacity = DefaultCapacity, TimeProvider? time = null)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(capacity, 1);
        _capacity = capacity;
        _time = time ?? TimeProvider.System;
    }

    public static SignatureCache Shared { get; } = new();

    /// <summary>Whether the triple is known to verify.</summary>
    public bool Contains(PeerId key, UniqueId digest, Signature signature)
    {
        lock (_lock)
        {
            if (!_byTriple.TryGetValue(new Triple(key, digest, signature), out var node))
                return false;
            Touch(node);
            return true;
        }
    }

    public void Add(PeerId key, UniqueId digest, Signature signature)
    {
        var triple = new Triple(key, digest, signature);
        lock (_lock)
        {
            if (_byTriple.ContainsKey(triple))
                return;
            var now = _time.GetTimestamp();
            while (_lruList.Last is { } oldest && (_byTriple.Count == _capacity || _time.GetElapsedTime(oldest.Value.UsedAt, now) >= MaxIdleTime))
                Evict(oldest);
            _byTriple[triple] = _lruList.AddFirst(new Item(triple) { UsedAt = now });
        }
    }

    /// <summary>
    /// Returns the verified entry with exactly these bytes (including the signature). Returns null if it is not cached or has been
    /// garbage-collected.
    /// </summary>
    public SignedPeerEntry? FindEntry(Signature signature, ReadOnlySpan<byte> bytes)
    {
        lock (_lock)
        {
            if (!_bySignature.TryGetValue(signature, out var node)
                || node.Value.Entry is not { } reference
                || !reference.TryGetTarget(out var entry)
                || !bytes.SequenceEqual(entry.Bytes.Span))
            {
                return null;
            }
            Touch(node);
            return entry;
        }
    }

    /// <summary>Attaches an entry to its cached triple, so that other nodes can reuse the instance.</summary>
    public void CacheVerifiedEntry(SignedPeerEntry entry)
    {
        lock (_lock)
        {
            if (_byTriple.TryGetValue(new Triple(entry.Id, entry.Digest, entry.Signature), out var node))
            {
                node.Value.Entry = new WeakReference<SignedPeerEntry>(entry);
                _bySignature[entry.Signature] = node;
            }
        }
    }

    /// <summary>Releases all memory, so that a simulation can measure its heap independently of real time.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            while (_lruList.Last is { } oldest)
                Evict(oldest);
            _byTriple.TrimExcess();
            _bySignature.TrimExcess();
        }
    }

    private void Touch(LinkedListNode<Item> node)
    {
        node.Value.UsedAt = _time.GetTimestamp();
        _lruList.Remove(node);
        _lruList.AddFirst(node);
    }

    private void Evict(LinkedListNode<Item> node)
    {
        var triple = node.Value.Triple;
        _byTriple.Remove(triple);
        if (_bySignature.TryGetValue(triple.Signature, out var indexedNode) && indexedNode == node)
            _bySignature.Remove(triple.Signature);
        _lruList.Remove(node);
    }

    private sealed class Item(Triple triple)
    {
        public Triple Triple { get; } = triple;

        public long UsedAt { get; set; }

        public WeakReference<SignedPeerEntry>? Entry { get; set; }
    }

    // Hash codes are randomized per process, so an attacker cannot craft signatures that collide in the dictionary.
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Triple(PeerId Key, UniqueId Digest, Signature Signature);
}
