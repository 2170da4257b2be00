namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Majority: what the leader knows of every process it hears from, member of the roster or not: how far it has
/// acknowledged, when it was heard last and in which round.
/// </summary>
/// <param name="beganAt">When it was elected.</param>
/// <remarks>Kept by (peer, incarnation). What outsiders acknowledged counts from the moment they are added.</remarks>
internal sealed class VoterProgress(TimeSpan beganAt)
{
    private const int MaxTracked = 4096;

    private readonly Dictionary<GroupMember, Entry> _entries = [];

    /// <summary>When the leader was elected: nobody was heard before, and nobody missed.</summary>
    public TimeSpan BeganAt => beganAt;

    /// <summary>How many processes it knows.</summary>
    public int Count => _entries.Count;

    /// <summary>An answer of the leader's term.</summary>
    public void Heard(GroupMember member, TimeSpan now, ulong round)
    {
        if (Track(member) is not { } entry)
            return;
        entry.HeardAt = entry.HeardAt > now ? entry.HeardAt : now;
        entry.Round = Math.Max(entry.Round, round);
    }

    public void Acknowledge(GroupMember member, ulong index)
    {
        if (Track(member) is { } entry)
            entry.Index = Math.Max(entry.Index, index);
    }

    public ulong IndexOf(GroupMember member) => _entries.TryGetValue(member, out var entry) ? entry.Index : 0;

    public ulong RoundOf(GroupMember member) => _entries.TryGetValue(member, out var entry) ? entry.Round : 0;

    public TimeSpan? HeardAt(GroupMember member) => _entries.TryGetValue(member, out var entry) ? entry.HeardAt : null;

    /// <summary>Forgets one that is neither a member of the roster nor bonded.</summary>
    public void Forget(GroupMember member) => _entries.Remove(member);

    private Entry? Track(GroupMember member)
    {
        if (_entries.TryGetValue(member, out var entry))
            return entry;
        if (_entries.Count >= MaxTracked)
            return null;
        _entries.Add(member, entry = new Entry());
        return entry;
    }

    private sealed class Entry
    {
        public ulong Index;
        public ulong Round;
        public TimeSpan? HeardAt;
    }
}
