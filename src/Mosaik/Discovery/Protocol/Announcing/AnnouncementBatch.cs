using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>A batch of announced entries that await verification. Only the newest entry per peer is kept. Not thread-safe.</summary>
internal sealed class AnnouncementBatch
{
    private readonly Dictionary<PeerId, int> _indexes = [];
    private readonly List<ParsedPeerEntry> _entries = [];
    private readonly List<PeerId> _senders = [];

    /// <summary>The entries, in the order in which their peers were first seen.</summary>
    public IReadOnlyList<ParsedPeerEntry> Entries => _entries;

    public int Count => _entries.Count;

    /// <summary>Returns the neighbor that delivered an entry.</summary>
    public PeerId SenderOf(int index) => _senders[index];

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
            _entries[index] = entry;
            _senders[index] = sender;
        }
    }

    public void Clear()
    {
        _indexes.Clear();
        _entries.Clear();
        _senders.Clear();
    }
}
