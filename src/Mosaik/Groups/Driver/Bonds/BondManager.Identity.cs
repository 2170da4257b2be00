using Mosaik.Networking;

namespace Mosaik.Groups.Driver.Bonds;

// Keeps this node out of the group while the node is suspended, or while an older process uses the same node identity. The other members
// keep their bonds (connections) to the older process until it exits (docs/protocol/discovery.md#two-processes-with-one-key).
// A duplicate counts as unauthorized. After each change, UpdateDialTarget decides again for every known member whether to connect to it.
internal sealed partial class BondManager
{
    private bool _isDuplicateIdentity;

    // Tracked separately from the authorization state. A node that needs tickets (credentials) starts out unauthorized, so there may never
    // be a state change to trigger the log message.
    private bool _hasLoggedUnauthorized;

    /// <summary>
    /// Suspends or resumes this node. Existing bonds are closed in both cases, and no new bonds are created while the node is suspended.
    /// </summary>
    public void SetSuspended(bool isSuspended)
    {
        _context.IsSuspended = isSuspended;
        foreach (var bond in All)
            bond.Close(CloseCode.Cancelled);
        foreach (var (peer, evidence) in _membershipEvidence.ToArray())
            UpdateDialTarget(peer, evidence, entryChanged: true);
        ExecuteDialTableEffects();
        CheckExclusion(); // a suspended node must not start a separate log on its own
    }

    /// <summary>
    /// Checks whether this node must yield to another process that uses the same node identity. Runs in every iteration of the group's
    /// loop.
    /// </summary>
    private void CheckDuplicateIdentity()
    {
        var isDuplicate = _context.Discovery.Driver.Duplicates.MustYield;
        if (_isStopped || isDuplicate == _isDuplicateIdentity)
            return;
        _isDuplicateIdentity = isDuplicate;
        if (isDuplicate)
        {
            SetAuthorized(false);
            foreach (var bond in All)
                bond.Close(CloseCode.Cancelled);
        }
        else if (_context.Options.Tickets.Count == 0)
        {
            SetAuthorized(true);
        }
        else
        {
            _localTickets.StartValidation();
        }

        foreach (var (peer, evidence) in _membershipEvidence.ToArray())
            UpdateDialTarget(peer, evidence, entryChanged: true);
    }

    private void SetAuthorized(bool isAuthorized)
    {
        if (!isAuthorized && !_hasLoggedUnauthorized)
            GroupsLog.Unauthorized(_context.Logger, _context.GroupId);
        _hasLoggedUnauthorized = !isAuthorized;
        _observer.OnAuthorizationChanged(isAuthorized);
    }
}
