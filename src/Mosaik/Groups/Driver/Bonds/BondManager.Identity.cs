using Mosaik.Networking;

namespace Mosaik.Groups.Driver.Bonds;

// Keeps this node out of the group while it is suspended, or while an earlier process uses the same node identity. Members stay bonded to
// that process until it exits (docs/protocol/discovery.md#two-processes-with-one-key).
internal sealed partial class BondManager
{
    private bool _isDuplicateIdentity;

    // Tracked separately, because a node that needs tickets starts unauthorized and may never be authorized.
    private bool _hasLoggedUnauthorized;

    /// <summary>Closes all bonds. New bonds are created only if <paramref name="isSuspended"/> is false.</summary>
    public void SetSuspended(bool isSuspended)
    {
        _context.IsSuspended = isSuspended;
        foreach (var bond in All)
            bond.Close(CloseCode.Cancelled);
        foreach (var (peer, evidence) in _evidence.ToArray())
            UpdateDialTarget(peer, evidence, entryChanged: true);
        ApplyEffects();
        CheckExclusion();
    }

    /// <summary>Checks whether this node must yield to another process with its identity. It runs in every loop step.</summary>
    private void CheckIdentity()
    {
        var isDuplicate = _context.Discovery.Driver.Duplicates.MustYield;
        if (_stopped || isDuplicate == _isDuplicateIdentity)
            return;
        _isDuplicateIdentity = isDuplicate;
        if (isDuplicate)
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
            UpdateDialTarget(peer, evidence, entryChanged: true);
    }

    private void Authorize(bool isAuthorized)
    {
        if (!isAuthorized && !_hasLoggedUnauthorized)
            GroupsLog.Unauthorized(_context.Logger, _context.GroupId);
        _hasLoggedUnauthorized = !isAuthorized;
        _observer.OnAuthorized(isAuthorized);
    }
}
