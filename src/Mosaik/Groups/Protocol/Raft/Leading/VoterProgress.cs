namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>Majority: the leader's progress table, with each member's match index, time of last contact and highest round.</summary>
/// <param name="electedAt">When the leader was elected.</param>
/// <remarks>
/// The key is the peer id and incarnation. Members outside the voter set are included, so that they count as soon as they are added.
/// </remarks>
internal sealed class VoterProgress(TimeSpan electedAt)
{
    private const int MaxTracked = 4096;

    private readonly Dictionary<GroupMember, Entry> _entries = [];

    /// <summary>When the leader was elected. Contact and absence are both measured from this time.</summary>
    public TimeSpan ElectedAt => electedAt;

    public int Count => _entries.Count;

    /// <summary>Records contact with a member in the leader's term.</summary>
    public void RecordContact(GroupMember member, TimeSpan now, ulong round)
    {
        if (Track(member) is not { } entry)
            return;
        entry.HeardAt = entry.AnsweredAt = now;
        entry.Round = Math.Max(entry.Round, round);
        if (round > 0)
            entry.FirstRound ??= round;
    }

    /// <summary>Extends the contact time because of a shared heartbeat (pulse). The member may have crashed before that time.</summary>
    public void ExtendContact(GroupMember member, TimeSpan until)
    {
        if (Track(member) is { } entry)
            entry.HeardAt = entry.HeardAt > until ? entry.HeardAt : until;
    }

    public void Acknowledge(GroupMember member, ulong index)
    {
        if (Track(member) is { } entry)
            entry.Index = Math.Max(entry.Index, index);
    }

    public ulong IndexOf(GroupMember member) => _entries.TryGetValue(member, out var entry) ? entry.Index : 0;

    public ulong RoundOf(GroupMember member) => _entries.TryGetValue(member, out var entry) ? entry.Round : 0;

    public TimeSpan? HeardAt(GroupMember member) => _entries.TryGetValue(member, out var entry) ? entry.HeardAt : null;

    /// <summary>When the member's last message arrived. Unlike <see cref="HeardAt"/>, it ignores pulses.</summary>
    public TimeSpan? AnsweredAt(GroupMember member) => _entries.GetValueOrDefault(member)?.AnsweredAt;

    /// <summary>Whether a member has answered a round that began after a standby had connected, which proves that both ran at the same time.</summary>
    public bool HasAnsweredSince(GroupMember member, GroupMember standby) => RoundOf(member) >= _entries.GetValueOrDefault(standby)?.FirstRound;

    /// <summary>Drops a member that is neither in the voter set nor bonded.</summary>
    public void Remove(GroupMember member) => _entries.Remove(member);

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
        public ulong? FirstRound;
        public TimeSpan? HeardAt;
        public TimeSpan? AnsweredAt;
    }
}
