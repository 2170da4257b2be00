using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Which entries of this node can have got to others. That bounds where the histories part when the others do not say so: Rust members
/// never do.
/// </summary>
internal sealed class Reach
{
    private bool _hasStarted;

    // The last entry that Rust members are known to have. A leader goes on for seconds before it notices that they are gone.
    private LogCursor _withRust;

    /// <summary>The last entry that others can have: this node has been alone since, and has given its state to nobody. Null = any.</summary>
    public LogCursor? OfAll { get; private set; }

    /// <summary>
    /// The last one that Rust members have, but for what was on its way: this node has led since, no Rust member has followed, and no member
    /// has left that could have taken entries to them. Null = any.
    /// </summary>
    public LogCursor? OfRust { get; private set; }

    /// <summary>Time passes. The first time, the log has what an earlier process has left.</summary>
    public void OnAdvance(ISyncHost host)
    {
        if (!_hasStarted)
            (OfAll, OfRust) = (host.Bonds.Count == 0 ? host.Log.Last : null, HasRustMember(host) ? null : host.Log.Last);
        _hasStarted = true;
        if (!host.IsMixed)
            return;
        _withRust = OfRust ?? (host.IsLeader ? _withRust : host.Log.Last);
        foreach (var bond in host.Bonds)
        {
            while (!bond.IsExtended && host.HasAcknowledged(bond, _withRust.Index.Next))
                (_withRust, OfRust) = (new LogCursor(host.Log.TermAt(_withRust.Index.Next) ?? _withRust.Term, _withRust.Index.Next), null);
        }
    }

    /// <summary>More is committed.</summary>
    public void OnCommitted(ISyncHost host)
    {
        // Only a leader knows who gets its entries.
        if (!host.IsLeader)
            OfRust = HasRustMember(host) ? null : host.Log.Last;
    }

    /// <summary>A member is there. It may have all there is, and then gets what follows.</summary>
    public void OnBondUp(ISyncHost host, BondView bond)
    {
        if (OfAll == host.Log.Last)
            OfAll = null;
        if (!bond.IsExtended && OfRust == host.Log.Last)
            OfRust = null;
    }

    /// <summary>A member is gone.</summary>
    public void OnBondDown(ISyncHost host, BondView bond)
    {
        if (host.Bonds.Count == 0)
            OfAll ??= host.Log.Last;
        if (OfRust is not null && bond.IsExtended)
            OfRust = host.Log.Last;
        else if (OfRust is null && !HasRustMember(host))
            OfRust = host.IsLeader ? _withRust : host.Log.Last;
    }

    /// <summary>A member is about to get the state, or the entries that it lacks.</summary>
    public void OnServing(BondView bond) => (OfAll, OfRust) = (null, bond.IsExtended ? OfRust : null);

    /// <summary>The log is another one, which the members that are there have, too.</summary>
    public void OnReplaced(ISyncHost host, LogCursor anchor) => (OfAll, OfRust) = (null, HasRustMember(host) ? null : anchor);

    private static bool HasRustMember(ISyncHost host)
    {
        foreach (var bond in host.Bonds)
        {
            if (!bond.IsExtended)
                return true;
        }

        return false;
    }
}
