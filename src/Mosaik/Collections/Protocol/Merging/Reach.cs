using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Which entries of this node can have got to others. That bounds where the histories part when the others do not say so: Rust members
/// never do.
/// </summary>
internal sealed class Reach
{
    private static readonly TimeSpan MeetingTime = TimeSpan.FromSeconds(10);

    private readonly RecentEnds _recent = new();

    // Bonded members that have asked for this history, or were there at its beginning.
    private readonly HashSet<PeerId> _served = [];

    // The last entry that members which were lost have taken along. Its log goes on for seconds before a node notices such a loss.
    private LogCursor _takenAlong;
    private bool _hasStarted;
    private bool _hasCommitted;

    // The last two terms in which this node has known a leader.
    private (Term Before, Term Last) _led;

    /// <summary>The last entry that others can have: this node has been alone since, and has given its state to nobody. Null = any.</summary>
    public LogCursor? OfAll { get; private set; }

    /// <summary>Whether a member may still turn out to have another history.</summary>
    public static bool IsJustMet(BondView bond, TimeSpan now) => now < bond.MadeAt + MeetingTime;

    /// <summary>
    /// The last entry that a history is taken to have, if parts have just met. It may have a few more, from the moment of the split. Null = any.
    /// </summary>
    /// <param name="host">The group.</param>
    /// <param name="end">An entry of that history, if one is known.</param>
    public LogCursor? OfOtherPart(ISyncHost host, LogCursor? end)
    {
        // It has gone on from this one, unless the two were founded apart.
        if (end?.Term == host.Committed.Term && end?.Index >= host.Committed.Index && !_takenAlong.Index.IsZero)
            return null;

        // The leader need not be the one that has come: it may have its state from a part that this node has not met yet.
        if (end is { Term: var term } && term < host.Term && term > host.Log.Last.Term && term > (_led.Last == host.Term ? _led.Before : _led.Last))
            return _takenAlong;
        foreach (var bond in host.Bonds)
        {
            if (IsJustMet(bond, host.Now) && !_served.Contains(bond.Peer))
                return _takenAlong;
        }

        return null;
    }

    /// <summary>Time passes. The first time, the log has what an earlier process has left.</summary>
    public void OnAdvance(ISyncHost host)
    {
        if (!_hasStarted)
            (OfAll, _takenAlong) = (host.Bonds.Count == 0 ? host.Log.Last : null, host.Log.Last);
        _hasStarted = true;
        Note(host);
    }

    /// <summary>More is committed.</summary>
    public void OnCommitted(ISyncHost host)
    {
        // Who joins others does not know whom they have lost before.
        if (!_hasCommitted && !host.IsLeader)
            _takenAlong = host.Log.Last;
        _hasCommitted = true;
        Note(host);
    }

    /// <summary>A member is there. It may have all there is, and then gets what follows.</summary>
    public void OnBondUp(ISyncHost host, BondView bond)
    {
        if (host.Log.Last.Index.IsZero)
            _served.Add(bond.Peer);
        if (OfAll == host.Log.Last)
            OfAll = null;
    }

    /// <summary>A member is gone.</summary>
    public void OnBondDown(ISyncHost host, BondView bond)
    {
        _served.Remove(bond.Peer);
        if (host.Bonds.Count == 0)
            OfAll ??= host.Log.Last;
        if (bond.HasDeparted)
            return;
        var last = host.IsMixed ? _recent.LastWith(bond.Peer, bond.LastHeardAt ?? host.Now) ?? _takenAlong : host.Log.Last;
        if (host.AcknowledgedBy(bond) is var acknowledged && acknowledged > last.Index)
            last = new LogCursor(host.Log.TermAt(acknowledged) ?? last.Term, acknowledged);
        if (last.Index > _takenAlong.Index)
            _takenAlong = last;
    }

    /// <summary>A member is about to get the state, or the entries that it lacks.</summary>
    public void OnServing(BondView bond)
    {
        OfAll = null;
        _served.Add(bond.Peer);
    }

    /// <summary>The log begins anew, behind a fetched state.</summary>
    /// <param name="anchor">Its place.</param>
    /// <param name="isSameHistory">Whether it has gone on from the own one. Else it is not known whom its members have lost.</param>
    public void OnReplaced(LogCursor anchor, bool isSameHistory)
    {
        OfAll = null;
        if (isSameHistory)
            return;
        _takenAlong = anchor;
        _recent.Clear();
        _served.Clear();
    }

    private void Note(ISyncHost host)
    {
        if (!host.IsMixed)
            return;
        _recent.Note(host.Now, host.Log.Last, host.Online ? host.Leader : null);
        if (host.Leader is not null && host.Term != _led.Last)
            _led = (_led.Last, host.Term);
    }
}
