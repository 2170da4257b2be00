using System.Diagnostics.CodeAnalysis;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>The bonds that a group has on this node, one per peer, and what the application sees of them.</summary>
/// <remarks>Used in turns of the group's loop, but for <see cref="Published"/>.</remarks>
internal sealed class BondList(GroupContext context)
{
    private readonly SortedDictionary<PeerId, BondConnection> _byPeer = [];
    private readonly List<BondConnection> _ended = [];
    private BondConnection[] _all = [];

    /// <summary>The bonds as the application sees them.</summary>
    public GroupBonds Published { get; } = new(context.Scheduler, context.TimeProvider);

    /// <summary>All bonds, ascending by peer. What was returned does not change.</summary>
    public ReadOnlySpan<BondConnection> All
    {
        get
        {
            Invariant.Holds(context.Loop.IsCurrent);
            return _all;
        }
    }

    /// <summary>The bond with a peer.</summary>
    public bool TryGet(PeerId peer, [MaybeNullWhen(false)] out BondConnection bond)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        return _byPeer.TryGetValue(peer, out bond);
    }

    /// <summary>Adds a bond, which may take the place of one with the same peer, and shows it at once.</summary>
    public void Add(BondConnection bond)
    {
        _byPeer[bond.PeerId] = bond;
        OnChanged();
        Published.Add(bond.Handle);
    }

    /// <summary>A bond has ended; <see cref="TellEnded"/> says so.</summary>
    /// <returns>False if another one had taken its place before.</returns>
    public bool Remove(BondConnection bond)
    {
        _ended.Add(bond);
        if (!TryGet(bond.PeerId, out var current) || current != bond)
            return false;
        _byPeer.Remove(bond.PeerId);
        OnChanged();
        return true;
    }

    /// <summary>Ends a turn: bonds that have ended are no longer shown, and then whoever waits for their end goes on.</summary>
    public void TellEnded()
    {
        if (_ended.Count == 0)
            return;
        Published.Publish([.. _all.Select(static b => b.Handle)]);
        foreach (var bond in _ended)
            bond.Ended.TrySetResult(bond.EndCode);
        _ended.Clear();
    }

    /// <summary>The group has ended: there are no bonds.</summary>
    public void End(Exception error)
    {
        _byPeer.Clear();
        OnChanged();
        TellEnded();
        Published.Publish([]);
        Published.Fail(error);
    }

    private void OnChanged()
    {
        _all = [.. _byPeer.Values];
        context.Metrics.Bonds.Count(_all.Length);
    }
}
