using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Records when each voter disconnected, and whether it has departed (left gracefully). Used in Majority mode. Followers track this too,
/// because they may become the leader.
/// </summary>
internal sealed class LostVoters(RaftSettings settings, StepContext step, ConfigLog configs)
{
    private readonly Dictionary<GroupMember, Loss> _losses = [];

    public void RecordDisconnect(GroupMember member, bool hasDeparted)
    {
        if (configs.Current?.Contains(member) == true)
            _losses[member] = new Loss(step.Now, hasDeparted);

        // The records of former voters accumulate. Remove them once there are several times more records than voters.
        if (_losses.Count > 4 * ((configs.Current?.Count ?? settings.InitialVoterCount) + 1))
            RemoveNonVoters();
    }

    public void Remove(GroupMember member) => _losses.Remove(member);

    /// <summary>Whether the voter sent a leave notification.</summary>
    public bool HasDeparted(GroupMember member) => _losses.TryGetValue(member, out var loss) && loss.HasDeparted;

    /// <summary>When the voter's absence started, but no earlier than the leader's election.</summary>
    public TimeSpan GetAbsenceStart(GroupMember member, TimeSpan electedAt) =>
        _losses.TryGetValue(member, out var loss) && loss.DisconnectedAt > electedAt ? loss.DisconnectedAt : electedAt;

    private void RemoveNonVoters()
    {
        foreach (var member in _losses.Keys.Where(m => configs.Current?.Contains(m) != true).ToArray())
            _losses.Remove(member);
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Loss(TimeSpan DisconnectedAt, bool HasDeparted);
}
