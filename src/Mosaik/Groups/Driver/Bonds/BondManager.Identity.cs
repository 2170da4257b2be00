using Mosaik.Networking;

namespace Mosaik.Groups.Driver.Bonds;

// Another process has this node's identity, and was there first: its bonds are those of the peer that members know, and
// this one takes no part until that one is gone (docs/protocol/discovery.md#two-processes-with-one-key).
internal sealed partial class BondManager
{
    private bool _isKeptOut;

    // A node with tickets begins without permission, and may never get it.
    private bool _isToldOff;

    /// <summary>Closes all bonds and makes no new ones, or makes them again.</summary>
    public void SetSuspended(bool isSuspended)
    {
        _context.IsSuspended = isSuspended;
        foreach (var bond in All)
            bond.Close(CloseCode.Cancelled);
        foreach (var (peer, evidence) in _evidence.ToArray())
            Decide(peer, evidence, entryChanged: true);
        CarryOut();
        CheckRoom();
    }

    /// <summary>Looks whether this node may take part; in every turn of the loop.</summary>
    private void CheckIdentity()
    {
        var isKeptOut = _context.Discovery.Driver.Twins.MustYield;
        if (_stopped || isKeptOut == _isKeptOut)
            return;
        _isKeptOut = isKeptOut;
        if (isKeptOut)
        {
            Authorize(false);
            foreach (var bond in All)
                bond.Close(CloseCode.Cancelled);
        }
        else if (_context.Options.Tickets.Count == 0)
        {
            Authorize(true);
        }
        else
        {
            _ownTickets.Evaluate();
        }

        foreach (var (peer, evidence) in _evidence.ToArray())
            Decide(peer, evidence, entryChanged: true);
    }

    private void Authorize(bool isAuthorized)
    {
        if (!isAuthorized && !_isToldOff)
            GroupsLog.Unauthorized(_context.Logger, _context.GroupId);
        _isToldOff = !isAuthorized;
        _observer.OnAuthorized(isAuthorized);
    }
}
