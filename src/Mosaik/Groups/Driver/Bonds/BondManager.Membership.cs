using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

// Decides to which peers this node opens a bond (a connection between the members of a Raft group). These peers are the targets of
// _dialTable, which schedules the connection attempts. ExecuteDialTableEffects carries out the table's decisions.
//
// A target must be a member. There are two kinds of evidence for that:
// - Listed: the peer's entry (its signed description in the catalog, the node's list of peers) lists the group.
// - Hinted: another member has reported the peer as a member.
//
// A target's entry must also contain valid tickets (credentials), unless the group has no ticket validators (Options.Tickets).
internal sealed partial class BondManager
{
    private PeerVersion? _localEntryVersion;
    private EndpointAddress? _localAddress;

    /// <summary>Re-evaluates the peers whose peer entries have changed.</summary>
    public void OnCatalogChanged(IEnumerable<PeerId> peers)
    {
        if (_isStopped)
            return;
        foreach (var peer in peers)
        {
            if (peer != _context.LocalId)
                OnEntryChanged(peer, _context.NodeContext.FindPeerEntry(peer));
        }

        ExecuteDialTableEffects();
    }

    /// <summary>Returns whether this node has a bond to every known member, and discovery is not expected to find more members.</summary>
    public bool AreAllMembersBonded()
    {
        var catalog = _context.Discovery.Driver.State;
        return !_isStopped && !GetUnbondedMembers(catalog).Any() && _memberDiscovery.IsComplete(catalog);
    }

    /// <summary>Returns the known members that have no bond yet, but can be expected to connect.</summary>
    public List<PeerId> GetConnectingMembers() =>
    [
        .. GetUnbondedMembers(_context.Discovery.Driver.State).Distinct().Order().Where(peer => !_membershipEvidence.ContainsKey(peer)
            || _dialTable.IsBondExpected(peer, isRunning: _context.Discovery.Driver.Node.TryGetRtt(peer) is not null)),
    ];

    /// <summary>Sends a new version of the local peer entry to all members, and revalidates the local tickets.</summary>
    public void OnLocalEntryPublished()
    {
        // Me signs the pending changes, which would defeat the pacing of a node that is opening many groups.
        var hasManyGroups = _context.NodeContext.Definitions.Count > DefinitionRegistry.MaxUnbatchedGroups;
        var localEntry = hasManyGroups ? _context.Discovery.Driver.PublishedEntry : _context.Discovery.Me;
        if (_isStopped || localEntry.Version == _localEntryVersion)
            return;
        _localEntryVersion = localEntry.Version;
        if (_localAddress is not null && !_localAddress.Equals(localEntry.Entry.Address))
        {
            _dialTable.OnAddressChanged(_context.Now);
            ExecuteDialTableEffects();
        }

        _localAddress = localEntry.Entry.Address;
        SharedFrame? frame = null;
        foreach (var bond in All)
        {
            // Discovery has excluded this member. If the bond stayed open, the member could lead a group whose older members cannot see it.
            if (!bond.Peer.Entry.Layout.CanRead(localEntry.Entry.Layout.Kind))
            {
                bond.Close(CloseCode.UnknownPeer);
                continue;
            }

            // Several groups may share the connection, and one of them may already have sent this entry.
            if (_context.NodeContext.SentEntries.TryMarkSent(bond.Link, localEntry))
                bond.Send(frame ??= BondMessage.CreateFrame(BondMessage.PeerEntryUpdate, localEntry.Bytes), FrameKind.Message);
        }

        frame?.Release();
        _localTickets.StartValidation();
    }

    /// <summary>
    /// Imports an unverified peer entry. With <paramref name="isUpdate"/>, it is the sender's own entry. Otherwise it belongs to a member that
    /// the sender has connected to, and counts as a hint. Thread-safe.
    /// </summary>
    public void OnPeerEntry(BondConnection bond, ReadOnlyMemory<byte> entry, bool isUpdate)
    {
        if (ParsedPeerEntry.TryRead(entry, out var parsed))
            ImportEntries(bond.PeerId, [parsed], isHint: !isUpdate);
    }

    // Reads the catalog directly, because its change notifications reach the groups with a delay.
    private IEnumerable<PeerId> GetUnbondedMembers(CatalogState catalog) =>
        _membershipEvidence.Where(static e => e.Value.IsMember).Select(static e => e.Key)
            .Concat(catalog.MembersByGroup.TryGetValue(_context.GroupId, out var listedPeers) ? listedPeers : [])
            .Where(peer => !_bonds.TryGet(peer, out _));

    /// <summary>Verifies peer entries from a member, passes them to discovery, and optionally records them as hints. Thread-safe.</summary>
    private void ImportEntries(PeerId sender, IReadOnlyList<ParsedPeerEntry> entries, bool isHint = true)
    {
        if (entries.Count == 0)
            return;
        if (Interlocked.Increment(ref _pendingVerificationCount) > MaxPendingVerifications)
        {
            Interlocked.Decrement(ref _pendingVerificationCount);
            return; // overloaded, so drop the entries
        }

        _tasks.Start(async () =>
        {
            try
            {
                var members = await VerifyAndImportAsync(sender, entries).ConfigureAwait(false);
                if (isHint && members.Count > 0)
                    await _context.Loop.PostAsync(() => AddHints(members)).ConfigureAwait(false);
            }
            catch (Exception error) when (error is MosaikException or OperationCanceledException)
            {
                // The node is stopping.
            }
            finally
            {
                Interlocked.Decrement(ref _pendingVerificationCount);
            }
        });
    }

    private async ValueTask<List<PeerId>> VerifyAndImportAsync(PeerId sender, IReadOnlyList<ParsedPeerEntry> entries)
    {
        var state = _context.Discovery.Driver.State;
        var members = new List<PeerId>();
        var unverifiedEntries = new List<ParsedPeerEntry>();
        foreach (var entry in entries)
        {
            if (entry.NetworkId != _context.NetworkId || entry.Id == _context.LocalId)
                continue;
            if (state.SignedEntries.TryGetValue(entry.Id, out var knownEntry) && knownEntry.Bytes.Span.SequenceEqual(entry.Bytes.Span))
                members.Add(entry.Id); // the catalog has already verified these bytes
            else
                unverifiedEntries.Add(entry);
        }

        var driver = _context.Discovery.Driver;
        var (verifiedEntries, faults) = await driver.EntryVerifier.VerifyWithFaultsAsync(unverifiedEntries, CancellationToken.None).ConfigureAwait(false);
        if (faults.Count > 0)
        {
            _context.Metrics.Bonds.RecordRejectedEntries(faults.Count);
            if (_context.LogLimiter.ShouldLog(nameof(GroupsLog.InvalidEntries), out var suppressed))
                GroupsLog.InvalidEntries(_context.Logger, _context.GroupId, sender, faults.Count, suppressed);
        }

        if (verifiedEntries.Count > 0)
            await driver.OfferAsync(verifiedEntries, EntrySource.Application).ConfigureAwait(false);
        members.AddRange(verifiedEntries.Select(static e => e.Id));
        return members;
    }

    private void AddHints(List<PeerId> peers)
    {
        if (_isStopped)
            return;
        foreach (var peer in peers)
        {
            if (!_membershipEvidence.TryGetValue(peer, out var evidence))
            {
                if (_membershipEvidence.Count >= MaxHintedPeers || _context.NodeContext.FindPeerEntry(peer) is not { } entry)
                    continue;
                _membershipEvidence[peer] = evidence = new PeerEvidence { Entry = entry };
            }

            if (evidence.IsHinted)
                continue;
            evidence.IsHinted = true;
            EvaluatePeer(peer, evidence, contentChanged: evidence.HasValidTickets is null);
        }

        ExecuteDialTableEffects();
    }

    private PeerEvidence GetOrAddEvidence(PeerId peer)
    {
        if (!_membershipEvidence.TryGetValue(peer, out var evidence))
            _membershipEvidence[peer] = evidence = new PeerEvidence();
        return evidence;
    }

    private void OnEntryChanged(PeerId peer, SignedPeerEntry? entry)
    {
        var isBonded = _bonds.TryGet(peer, out var bond);
        if (entry is null)
        {
            // An existing bond stays open and keeps the last known peer entry.
            if (_membershipEvidence.TryGetValue(peer, out var staleEvidence))
            {
                staleEvidence.IsListed = staleEvidence.IsHinted = false;
                UpdateDialTarget(peer, staleEvidence, entryChanged: false);
            }

            return;
        }

        var isListed = entry.Entry.Groups.Contains(_context.GroupId);
        if (!isListed && !isBonded && !_membershipEvidence.ContainsKey(peer))
            return;
        var evidence = GetOrAddEvidence(peer);
        var contentChanged = evidence.Entry is null || !evidence.Entry.Entry.ContentEquals(entry.Entry);
        evidence.Entry = entry;
        evidence.IsListed = isListed;
        bond?.UpdatePeerEntry(entry);
        EvaluatePeer(peer, evidence, contentChanged);
    }

    /// <summary>
    /// Starts validating the peer's tickets if the peer entry has changed, and updates whether this node should connect to the peer.
    /// </summary>
    private void EvaluatePeer(PeerId peer, PeerEvidence evidence, bool contentChanged)
    {
        if (_context.Options.Tickets.Count == 0)
            evidence.HasValidTickets = true;
        else if ((contentChanged || evidence.HasValidTickets is null) && evidence.Entry is { } entry)
        {
            _tasks.Start(async () =>
            {
                var isValid = _context.HasValidTickets(entry.Entry, out var expiration);
                await _context.Loop.PostAsync(() => OnTicketsValidated(peer, entry, isValid, expiration)).ConfigureAwait(false);
            });
        }

        UpdateDialTarget(peer, evidence, contentChanged);
    }

    private void OnTicketsValidated(PeerId peer, SignedPeerEntry entry, bool isValid, Expiration expiration)
    {
        if (!_membershipEvidence.TryGetValue(peer, out var evidence) || evidence.Entry is null || !evidence.Entry.Entry.ContentEquals(entry.Entry))
            return; // a newer peer entry is being validated
        evidence.HasValidTickets = isValid;
        evidence.TicketsExpireAt = isValid ? expiration : Expiration.Never;
        UpdateDialTarget(peer, evidence, entryChanged: true);
        ExecuteDialTableEffects();
    }

    private void UpdateDialTarget(PeerId peer, PeerEvidence evidence, bool entryChanged)
    {
        // A duplicate identity means that another process uses this node's id. IsPeerAllowed rejects the peers of another cluster.
        var mayDial = !_isStopped && !_isDuplicateIdentity && !_context.IsSuspended;
        var isValidMember = evidence is { IsMember: true, HasValidTickets: true }; // HasValidTickets is null until the first validation
        var isTarget = mayDial && isValidMember && !_context.NodeContext.ExceedsMaxRtt(peer, rtt: null)
            && _context.NodeContext.Cluster.IsPeerAllowed(evidence.Entry) && !_omittedPeers.Contains(peer);
        _dialTable.SetTarget(peer, isTarget, entryChanged, _context.Now);
        if (_bonds.TryGet(peer, out var bond))
        {
            if (evidence.HasValidTickets == false)
                bond.Close(CloseCode.GroupNotAllowed);
        }
        else if (!evidence.IsMember)
        {
            _membershipEvidence.Remove(peer);
        }
    }

    /// <summary>The monotonic time at which the next ticket expires.</summary>
    private TimeSpan? GetNextTicketExpiration()
    {
        if (_context.Options.Tickets.Count == 0)
            return null;
        var earliest = _localTickets.ExpiresAt;
        foreach (var evidence in _membershipEvidence.Values)
            earliest = evidence.TicketsExpireAt < earliest ? evidence.TicketsExpireAt : earliest;
        return earliest.Remaining(_context.TimeProvider.GetUtcNow()) is { } remaining ? _context.Now + remaining : null;
    }

    private void RevalidateExpiredTickets()
    {
        if (_context.Options.Tickets.Count == 0)
            return;
        var now = _context.TimeProvider.GetUtcNow();
        if (_localTickets.ExpiresAt.IsExpired(now))
            _localTickets.StartValidation();
        foreach (var (peer, evidence) in _membershipEvidence.ToArray())
        {
            if (!evidence.TicketsExpireAt.IsExpired(now))
                continue;
            evidence.TicketsExpireAt = Expiration.Never; // stops the timer until the new validation completes
            EvaluatePeer(peer, evidence, contentChanged: true);
        }
    }
}
