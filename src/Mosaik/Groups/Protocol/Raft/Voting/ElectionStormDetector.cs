using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>Detects that many groups of a node keep losing their leaders (docs/protocol/groups.md#election-storms).</summary>
/// <remarks>
/// Such a storm sustains itself: the elections overload the host, which delays heartbeats and causes further elections. A single failover is
/// not a storm, so a group counts only when it loses a leader for the second time.
/// </remarks>
internal sealed class ElectionStormDetector
{
    public const int MaxUnstableGroups = 64;

    private static readonly TimeSpan Window = TimeSpan.FromSeconds(30);

    // The groups that have lost a leader at least once, and at least twice, in the current window.
    private readonly HashSet<GroupId> _lostOnce = [], _lostTwice = [];
    private TimeSpan _windowEndsAt;

    /// <summary>Records that a group has lost its leader, and returns whether this loss reveals a storm.</summary>
    public bool OnLeaderLost(GroupId group, TimeSpan now)
    {
        if (now >= _windowEndsAt)
        {
            _windowEndsAt = now + Window;
            _lostOnce.Clear();
            _lostTwice.Clear();
        }

        if (!_lostOnce.Add(group))
            _lostTwice.Add(group);
        return _lostTwice.Count > MaxUnstableGroups;
    }
}
