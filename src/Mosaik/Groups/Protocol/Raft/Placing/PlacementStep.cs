namespace Mosaik.Groups.Protocol.Raft.Placing;

/// <summary>One move toward the desired <see cref="Placement"/>.</summary>
internal abstract record PlacementStep
{
    private PlacementStep()
    {
    }

    /// <summary>The leader transfers leadership to a voter that would write much faster.</summary>
    public sealed record Transfer(GroupMember Successor) : PlacementStep;

    /// <summary>A standby replaces a voter. <c>Successor</c> is set if that voter is the leader.</summary>
    public sealed record Swap(GroupMember Added, GroupMember Removed, GroupMember? Successor = null) : PlacementStep;
}
