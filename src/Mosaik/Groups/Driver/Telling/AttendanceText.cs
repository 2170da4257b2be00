using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Driver.Telling;

/// <summary>Why a group that counts voters has too few, in words.</summary>
internal static class AttendanceText
{
    /// <summary>A clause; null when it has a leader, or enough.</summary>
    public static string? Of(in RaftStatus status)
    {
        if (status.Suspension is { } suspension)
            return suspension.Reason;
        var (members, needed, present, forgetful, mayFound) = status.Attendance;
        if (needed == 0 || status.Leader is not null || status.State != RaftState.Running)
            return null;
        if (members == 0 && !mayFound)
            return "this member has nothing of the group and must not begin it anew: it waits for a leader that has its data";
        if (status.BootstrapObstacle is { } obstacle)
            return obstacle;
        if (present >= needed)
            return null;
        if (members == 0)
            return $"{present} of the {needed} voters are there that the group needs to begin";
        if (members - forgetful < needed)
            return $"{forgetful} of {members} voters have lost their memory, so the group cannot go on by itself";
        return $"{present} of {members} voters are there, {needed} are needed" + (forgetful > 0 ? $"; {forgetful} came back without its memory" : "");
    }
}
