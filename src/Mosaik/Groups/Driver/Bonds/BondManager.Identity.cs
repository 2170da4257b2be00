using Mosaik.Networking;

namespace Mosaik.Groups.Driver.Bonds;

// Keeps this node from having bonds (connections to the group's members) in two cases:
// - The node is suspended, for example because its settings or its log conflict with those of the other members.
// - The node is a duplicate: an older process uses the same node identity. The members keep their bonds to that process until it exits, and
//   the duplicate counts as unauthorized (docs/protocol/discovery.md#two-processes-with-one-key).
// After each change, UpdateDialTarget decides again whether to connect to each peer that is believed to be a member (_membershipEvidence).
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
        ExecuteDialTableEffects(); // acts on those decisions
        CheckExclusion(); // tells Raft whether the node is kept out of the group, in which case it must not start a separate log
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
            _localTickets.StartValidation(); // checks this node's credentials, and then calls SetAuthorized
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
