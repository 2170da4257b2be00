using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

// Tracks which peers are group members and whether their tickets (credentials) are still valid. There are two kinds of evidence for
// membership: the peer's entry in the discovery catalog lists the group, or another member reports the peer as a member (a hint).
internal sealed partial class BondManager
{
    private PeerVersion? _ownVersion;
    private EndpointAddress? _ownAddress;

    /// <summary>Re-evaluates the peers whose peer entries have changed.</summary>
    public void OnCatalogChanged(IEnumerable<PeerId> peers)
    {
        if (_stopped)
            return;

        // Avoid Discovery.Catalog here. Reading that property re-signs the local peer entry, which changes every time a group is opened.
        var discovery = _context.Discovery.Driver;
        foreach (var peer in peers)
        {
            if (peer != _context.LocalId)
                OnEntryChanged(peer, discovery.State.GetSigned(peer, discovery.WallMs));
        }

        ApplyEffects();
    }

    /// <summary>
    /// Returns whether this node has a bond (a connection) to every known member, and discovery is not expected to find more members.
    /// </summary>
    public bool AreAllMembersBonded()
    {
        // Read the catalog directly, because its change notifications reach the groups with a delay.
        var catalog = _context.Discovery.Driver.State;
        var knownMembers = _evidence.Where(static e => e.Value.IsMember).Select(static e => e.Key)
            .Concat(catalog.ByGroup.TryGetValue(_context.GroupId, out var listed) ? listed : []);
        return !_stopped && knownMembers.All(peer => _bonds.TryGet(peer, out _)) && _memberDiscovery.IsComplete(catalog);
    }

    /// <summary>Sends a new version of the local peer entry to all members, and revalidates the local tickets.</summary>
    public void OnOwnEntryPublished()
    {
        var own = _context.Discovery.Me;
        if (_stopped || own.Version == _ownVersion)
            return;
        _ownVersion = own.Version;
        if (_ownAddress is not null && !_ownAddress.Equals(own.Entry.Address))
        {
            _table.OnAddressChanged(_context.Now);
            ApplyEffects();
        }

        _ownAddress = own.Entry.Address;
        SharedFrame? frame = null;
        foreach (var bond in All)
        {
            if (_context.Node.SentEntries.TryMarkSent(bond.Link, own))
                bond.Send(frame ??= BondMessage.OfEntry(BondMessage.PeerEntryUpdate, own.Bytes), FrameKind.Message);
        }

        frame?.Release();
        _ownTickets.Evaluate();
    }

    /// <inheritdoc/>
    void IBondOwner.OnPeerEntry(BondConnection bond, ReadOnlyMemory<byte> entry, bool isUpdate)
    {
        if (ParsedPeerEntry.TryRead(entry, out var parsed))
            ImportEntries(bond.PeerId, [parsed], isHint: !isUpdate);
    }

    /// <summary>Verifies peer entries that a member has sent, and passes them to discovery. It may be called from any thread.</summary>
    private void ImportEntries(PeerId sender, IReadOnlyList<ParsedPeerEntry> entries, bool isHint = true)
    {
        if (entries.Count == 0)
            return;
        if (Interlocked.Increment(ref _pendingVerifications) > MaxPendingVerifications)
        {
            Interlocked.Decrement(ref _pendingVerifications);
            return;
        }

        _tasks.Start(async () =>
        {
            try
            {
                var members = await VerifyAsync(sender, entries).ConfigureAwait(false);
                if (isHint && members.Count > 0)
                    await _context.Loop.PostAsync(() => AddHints(members)).ConfigureAwait(false);
            }
            catch (Exception error) when (error is MosaikException or OperationCanceledException)
            {
                // The node is stopping.
            }
            finally
            {
                Interlocked.Decrement(ref _pendingVerifications);
            }
        });
    }

    private async ValueTask<List<PeerId>> VerifyAsync(PeerId sender, IReadOnlyList<ParsedPeerEntry> entries)
    {
        var state = _context.Discovery.Catalog.State;
        var members = new List<PeerId>();
        var unknown = new List<ParsedPeerEntry>();
        foreach (var entry in entries)
        {
            if (entry.NetworkId != _context.NetworkId || entry.Id == _context.LocalId)
                continue;
            if (state.Signed.TryGetValue(entry.Id, out var known) && known.Bytes.Span.SequenceEqual(entry.Bytes.Span))
                members.Add(entry.Id);
            else
                unknown.Add(entry);
        }

        var driver = _context.Discovery.Driver;
        var (verified, failed) = await driver.Verification.VerifyAsync(unknown, CancellationToken.None).ConfigureAwait(false);
        if (failed > 0)
        {
            _context.Metrics.Bonds.EntriesRejected(failed);
            if (_context.LogLimiter.TryPass(nameof(GroupsLog.InvalidEntries), out var suppressed))
                GroupsLog.InvalidEntries(_context.Logger, _context.GroupId, sender, failed, suppressed);
        }

        if (verified.Count > 0)
            await driver.OfferAsync(verified, EntrySource.Feed).ConfigureAwait(false);
        members.AddRange(verified.Select(static e => e.Id));
        return members;
    }

    private void AddHints(List<PeerId> peers)
    {
        if (_stopped)
            return;
        var catalog = _context.Discovery.Catalog;
        foreach (var peer in peers)
        {
            if (!_evidence.TryGetValue(peer, out var evidence))
            {
                if (_evidence.Count >= MaxHints || catalog.GetSigned(peer) is not { } entry)
                    continue;
                _evidence[peer] = evidence = new PeerEvidence { Entry = entry };
            }

            if (evidence.IsHinted)
                continue;
            evidence.IsHinted = true;
            Evaluate(peer, evidence, contentChanged: evidence.IsValid is null);
        }

        ApplyEffects();
    }

    private PeerEvidence EvidenceOf(PeerId peer)
    {
        if (!_evidence.TryGetValue(peer, out var evidence))
            _evidence[peer] = evidence = new PeerEvidence();
        return evidence;
    }

    private void OnEntryChanged(PeerId peer, SignedPeerEntry? entry)
    {
        var isBonded = _bonds.TryGet(peer, out var bond);
        if (entry is null)
        {
            // An existing bond stays open and keeps the last known peer entry.
            if (_evidence.TryGetValue(peer, out var removed))
            {
                removed.IsListed = removed.IsHinted = false;
                UpdateDialTarget(peer, removed, entryChanged: false);
            }

            return;
        }

        var isListed = entry.Entry.Groups.Contains(_context.GroupId);
        if (!isListed && !isBonded && !_evidence.ContainsKey(peer))
            return;
        var evidence = EvidenceOf(peer);
        var contentChanged = evidence.Entry is null || !evidence.Entry.Entry.ContentEquals(entry.Entry);
        evidence.Entry = entry;
        evidence.IsListed = isListed;
        bond?.UpdatePeerEntry(entry);
        Evaluate(peer, evidence, contentChanged);
    }

    /// <summary>
    /// Starts validating the peer's tickets if the peer entry has changed, and updates whether this node should connect to the peer.
    /// </summary>
    private void Evaluate(PeerId peer, PeerEvidence evidence, bool contentChanged)
    {
        if (_context.Options.Tickets.Count == 0)
            evidence.IsValid = true;
        else if ((contentChanged || evidence.IsValid is null) && evidence.Entry is { } entry)
        {
            _tasks.Start(async () =>
            {
                var isValid = _context.HasValidTickets(entry.Entry, out var expires);
                await _context.Loop.PostAsync(() => OnEvaluated(peer, entry, isValid, expires)).ConfigureAwait(false);
            });
        }

        UpdateDialTarget(peer, evidence, contentChanged);
    }

    private void OnEvaluated(PeerId peer, SignedPeerEntry entry, bool isValid, Expiration expires)
    {
        if (!_evidence.TryGetValue(peer, out var evidence) || evidence.Entry is null || !evidence.Entry.Entry.ContentEquals(entry.Entry))
            return; // a newer peer entry is being validated
        evidence.IsValid = isValid;
        evidence.Expires = isValid ? expires : Expiration.Never;
        UpdateDialTarget(peer, evidence, entryChanged: true);
        ApplyEffects();
    }

    private void UpdateDialTarget(PeerId peer, PeerEvidence evidence, bool entryChanged)
    {
        var isTarget = !_stopped && !_isDuplicateIdentity && !_context.IsSuspended && evidence.IsMember && evidence.IsValid == true && !_context.Node.ExceedsMaxRtt(peer, null)
            && _context.Node.Cluster.Admits(evidence.Entry);
        _table.SetTarget(peer, isTarget, entryChanged, _context.Now);
        if (_bonds.TryGet(peer, out var bond))
        {
            if (evidence.IsValid == false)
                bond.Close(CloseCode.GroupNotAllowed);
        }
        else if (!evidence.IsMember)
        {
            _evidence.Remove(peer);
        }
    }

    /// <summary>The monotonic time at which the next ticket expires.</summary>
    private TimeSpan? NextExpiration()
    {
        if (_context.Options.Tickets.Count == 0)
            return null;
        var earliest = _ownTickets.Expires;
        foreach (var evidence in _evidence.Values)
            earliest = evidence.Expires < earliest ? evidence.Expires : earliest;
        return earliest.Remaining(_context.TimeProvider.GetUtcNow()) is { } remaining ? _context.Now + remaining : null;
    }

    private void CheckExpirations()
    {
        if (_context.Options.Tickets.Count == 0)
            return;
        var now = _context.TimeProvider.GetUtcNow();
        if (_ownTickets.Expires.IsExpired(now))
            _ownTickets.Evaluate();
        foreach (var (peer, evidence) in _evidence.ToArray())
        {
            if (!evidence.Expires.IsExpired(now))
                continue;
            evidence.Expires = Expiration.Never;
            Evaluate(peer, evidence, contentChanged: true);
        }
    }
}
