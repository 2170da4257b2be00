using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>A batch of peer entries that were received through gossip and await signature verification. Not thread-safe.</summary>
/// <remarks>The newest entry of each peer is verified first. It may be forged, so the peer's other entries are kept as fallbacks.</remarks>
internal sealed class AnnouncementBatch
{
    private readonly Dictionary<PeerId, int> _indexes = [];
    private readonly List<ParsedPeerEntry> _entries = [];
    private readonly List<PeerId> _senders = [];
    private readonly List<(ParsedPeerEntry Entry, PeerId Sender)> _fallbacks = [];

    /// <summary>The entries to verify next.</summary>
    public IReadOnlyList<ParsedPeerEntry> Entries => _entries;

    public int Count => _entries.Count;

    /// <summary>Returns the neighbor that delivered an entry.</summary>
    public PeerId GetSender(int index) => _senders[index];

    public void Add(in ParsedPeerEntry entry, PeerId sender)
    {
        if (!_indexes.TryGetValue(entry.Id, out var index))
        {
            _indexes[entry.Id] = _entries.Count;
            _entries.Add(entry);
            _senders.Add(sender);
        }
        else if (entry.Version.IsNewerThan(_entries[index].Version))
        {
            _fallbacks.Add((_entries[index], _senders[index]));
            _entries[index] = entry;
            _senders[index] = sender;
        }
        else
        {
            _fallbacks.Add((entry, sender));
        }
    }

    /// <summary>
    /// Moves on after <see cref="Entries"/> have been verified. For each peer in <paramref name="invalidPeers"/>, the fallback entries become
    /// the next entries to verify. All other entries are discarded.
    /// </summary>
    public void AdvanceToFallbacks(IReadOnlySet<PeerId>? invalidPeers)
    {
        _indexes.Clear();
        _entries.Clear();
        _senders.Clear();
        foreach (var (entry, sender) in _fallbacks)
        {
            if (invalidPeers is null || !invalidPeers.Contains(entry.Id))
                continue;
            _entries.Add(entry);
            _senders.Add(sender);
        }
        _fallbacks.Clear();
    }
}
