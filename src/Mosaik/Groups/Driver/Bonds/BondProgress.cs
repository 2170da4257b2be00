using Mosaik.Groups.Protocol.Bonds;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>Whether long messages move on a bond: its reader and its writer say so, the group's loop asks.</summary>
internal sealed class BondProgress(ConsensusOptions options, IBondOwner owner)
{
    private int _hasMoved;

    /// <summary>Of the message that is being read. The reader's.</summary>
    public MessageProgress Reading { get; } = new(options);

    /// <summary>Of the message that is being written. The writer's.</summary>
    public MessageProgress Writing { get; } = new(options);

    /// <summary>One has moved, in either direction.</summary>
    public void OnMoved()
    {
        Volatile.Write(ref _hasMoved, 1);
        owner.OnMessage();
    }

    /// <summary>Whether one has since the last time.</summary>
    public bool Take() => Volatile.Read(ref _hasMoved) != 0 && Interlocked.Exchange(ref _hasMoved, 0) != 0;
}
