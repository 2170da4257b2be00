namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// The leader's progress table in Majority mode (standard Raft). It holds each member's match index, time of last contact, and highest
/// acknowledged round. A round is the number that the leader puts in its heartbeats, and that a member echoes in its response.
/// </summary>
/// <remarks>
/// A node that restarts without its state counts as a new member. Members outside the voter set are tracked too, so that their
/// acknowledgements count as soon as they become voters.
/// </remarks>
internal sealed class VoterProgress(TimeSpan electedAt)
{
    private const int MaxTrackedMembers = 4096;

    private readonly Dictionary<GroupMember, Entry> _entries = [];

    /// <summary>When the leader was elected. This time is the baseline for members that have not responded yet.</summary>
    public TimeSpan ElectedAt => electedAt;

    public int Count => _entries.Count;

    /// <summary>Records a message from a member in the leader's term. <paramref name="round"/> is 0 if the message echoes no round.</summary>
    public void RecordContact(GroupMember member, TimeSpan now, ulong round)
    {
        if (GetOrAddEntry(member) is not { } entry)
            return;
        entry.LastContactAt = entry.LastResponseAt = now;
        entry.HighestAcknowledgedRound = Math.Max(entry.HighestAcknowledgedRound, round);
        if (round > 0)
            entry.FirstAcknowledgedRound ??= round;
    }

    /// <summary>
    /// Advances the contact time after a connection-level heartbeat, which replaces Raft heartbeats in an idle group. Such a heartbeat counts
    /// as contact until the next one is due, so it does not prove that the member was still alive at <paramref name="until"/>.
    /// </summary>
    public void ExtendContact(GroupMember member, TimeSpan until)
    {
        if (GetOrAddEntry(member) is { } entry && (entry.LastContactAt is null || entry.LastContactAt < until))
            entry.LastContactAt = until;
    }

    public void Acknowledge(GroupMember member, ulong index)
    {
        if (GetOrAddEntry(member) is { } entry)
            entry.MatchIndex = Math.Max(entry.MatchIndex, index);
    }

    public void LowerMatchIndex(GroupMember member, ulong limit)
    {
        if (_entries.TryGetValue(member, out var entry))
            entry.MatchIndex = Math.Min(entry.MatchIndex, limit);
    }

    public ulong GetMatchIndex(GroupMember member) => _entries.TryGetValue(member, out var entry) ? entry.MatchIndex : 0;

    public ulong GetRound(GroupMember member) => _entries.TryGetValue(member, out var entry) ? entry.HighestAcknowledgedRound : 0;

    public TimeSpan? GetLastContactTime(GroupMember member) => _entries.TryGetValue(member, out var entry) ? entry.LastContactAt : null;

    /// <summary>When the member's last message arrived. Unlike <see cref="GetLastContactTime"/>, it ignores connection-level heartbeats.</summary>
    public TimeSpan? GetLastResponseTime(GroupMember member) => _entries.GetValueOrDefault(member)?.LastResponseAt;

    /// <summary>
    /// Whether <paramref name="member"/> has acknowledged a round that started after <paramref name="standby"/> (a possible replacement
    /// voter) connected. This proves that both were running at the same time.
    /// </summary>
    public bool HasRespondedSinceStandbyConnected(GroupMember member, GroupMember standby) =>
        _entries.GetValueOrDefault(standby)?.FirstAcknowledgedRound is { } standbyFirstRound && GetRound(member) >= standbyFirstRound;

    /// <summary>Stops tracking a member that is disconnected and is not in the voter set.</summary>
    public void Remove(GroupMember member) => _entries.Remove(member);

    private Entry? GetOrAddEntry(GroupMember member)
    {
        if (_entries.TryGetValue(member, out var entry))
            return entry;
        if (_entries.Count >= MaxTrackedMembers)
            return null;
        _entries.Add(member, entry = new Entry());
        return entry;
    }

    private sealed class Entry
    {
        public ulong MatchIndex;
        public ulong HighestAcknowledgedRound;
        public ulong? FirstAcknowledgedRound;
        public TimeSpan? LastContactAt;
        public TimeSpan? LastResponseAt;
    }
}
