using System.Diagnostics.CodeAnalysis;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>The bonds (connections to other members) of a group on this node, one per peer.</summary>
/// <remarks>Only the group's loop uses this class, except for <see cref="PublicView"/>.</remarks>
internal sealed class BondList(GroupContext context)
{
    private readonly SortedDictionary<PeerId, BondConnection> _byPeer = [];
    private readonly List<BondConnection> _closedBonds = [];
    private BondConnection[] _snapshot = [];

    public GroupBonds PublicView { get; } = new(context.Scheduler, context.TimeProvider);

    /// <summary>An immutable snapshot of all bonds, ordered by peer id.</summary>
    public ReadOnlySpan<BondConnection> All
    {
        get
        {
            Invariant.Holds(context.Loop.IsCurrent);
            return _snapshot;
        }
    }

    public bool TryGet(PeerId peer, [MaybeNullWhen(false)] out BondConnection bond)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        return _byPeer.TryGetValue(peer, out bond);
    }

    /// <summary>Adds a bond, replacing any bond with the same peer, and publishes it immediately.</summary>
    public void Add(BondConnection bond)
    {
        _byPeer[bond.PeerId] = bond;
        OnChanged();
        PublicView.Add(bond.Handle);
    }

    /// <summary>Removes a closed bond. <see cref="PublishClosed"/> publishes the change.</summary>
    /// <returns>False if a newer bond with the same peer has already replaced this bond.</returns>
    public bool Remove(BondConnection bond)
    {
        _closedBonds.Add(bond);
        if (!TryGet(bond.PeerId, out var current) || current != bond)
            return false;
        _byPeer.Remove(bond.PeerId);
        OnChanged();
        return true;
    }

    /// <summary>
    /// Publishes the list without the closed bonds, and then completes the tasks that wait for those bonds to close. Called at the end of
    /// each iteration of the group's loop.
    /// </summary>
    public void PublishClosed()
    {
        if (_closedBonds.Count == 0)
            return;
        PublicView.Publish([.. _snapshot.Select(static b => b.Handle)]);
        foreach (var bond in _closedBonds)
            bond.CloseCompletion.TrySetResult(bond.FinalCloseCode);
        _closedBonds.Clear();
    }

    /// <summary>Removes all bonds and fails their waiters, because the group has stopped.</summary>
    public void Terminate(Exception error)
    {
        _byPeer.Clear();
        OnChanged();
        PublishClosed();
        PublicView.Publish([]);
        PublicView.Fail(error);
    }

    private void OnChanged()
    {
        _snapshot = [.. _byPeer.Values];
        context.Metrics.Bonds.SetActiveCount(_snapshot.Length);
    }
}
