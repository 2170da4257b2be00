using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds;

// The initiating side of the handshake that creates a bond (a connection between two group members):
// 1. _dialTable decides when to dial a peer. It numbers the dials, so that it can recognize the result of an obsolete dial.
// 2. A background task opens a link, and both nodes prove that they know the group key.
// 3. The result is posted to the group's event loop, which registers the bond.
internal sealed partial class BondManager
{
    /// <summary>The maximum number of consecutive retries after the peer responds with UnknownPeer.</summary>
    private const int MaxUnknownPeerRetries = 3;

    private bool _isExcluded; // the last result of CheckExclusion
    private bool _hasHadLeader;

    private void StartDial(PeerId peer, long dialNumber)
    {
        // The evidence records why the peer is believed to be a member. Its entry is the peer's signed discovery record, with the address.
        if (!_membershipEvidence.TryGetValue(peer, out var evidence) || evidence.Entry is not { } signedEntry)
        {
            _dialTable.OnDialFailed(peer, dialNumber, isPersistentRejection: false, _context.Now);
            return;
        }

        var dial = new DialAttempt(peer, dialNumber);
        _dials[peer] = dial;
        _tasks.Start(() => DialAsync(dial, signedEntry));
    }

    private async Task DialAsync(DialAttempt dial, SignedPeerEntry signedEntry)
    {
        DialResult outcome;
        try
        {
            // A node with many groups limits its concurrent handshakes with each peer, so this dial may have to wait.
            if (_context.RequiresQuorum && _context.NodeContext.Definitions.Count > DefinitionRegistry.MaxUnbatchedGroups)
            {
                var admitted = new Completion(_context.Scheduler);
                if (!_context.NodeContext.Definitions.Pacing.Dials.TryAdmit(dial.Peer, dial, () => admitted.TrySetResult()))
                    await admitted.WaitAsync(dial.Token).ConfigureAwait(false);
                signedEntry = _context.NodeContext.FindPeerEntry(dial.Peer) ?? signedEntry; // the peer's address may have changed during the wait
            }

            outcome = await ConnectAsync(dial, signedEntry).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            // A stopping node serves no protocol.
            var code = error is LinkException { IsProtocolRefused: true } ? CloseCode.GroupNotFound : (error as LinkException)?.RemoteCode;
            outcome = DialResult.Failed(code, error.Message);
        }
        finally
        {
            _context.NodeContext.Definitions.Pacing.Dials.Remove(dial.Peer, dial);
        }

        var wasPosted = await _context.Loop.PostAsync(() => OnDialFinished(dial, outcome)).ConfigureAwait(false);
        if (!wasPosted && outcome.Link is { } link)
            await link.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Connects and performs the handshake. If the peer does not know this node yet, the two nodes exchange their peer catalogs and the
    /// handshake is retried.
    /// </summary>
    private async Task<DialResult> ConnectAsync(DialAttempt dial, SignedPeerEntry signedEntry)
    {
        var node = _context.NodeContext;
        for (var retries = 0; ; retries++)
        {
            var mayShareConnection = node.Options.SharesConnections && !signedEntry.Entry.IsRustPeer && !_context.Options.DisablesExtensions;
            var link = await node.Connections.OpenLinkAsync(signedEntry.Entry.Address, mayShareConnection, dial.Token).ConfigureAwait(false);
            var keepLink = false;
            try
            {
                if (!dial.TryAttach(link)) // fails if the dial was aborted meanwhile
                    throw new OperationCanceledException(dial.Token);
                var outcome = await HandshakeAsync(dial, link, signedEntry).ConfigureAwait(false);
                keepLink = outcome.Link is not null;
                return outcome;
            }
            catch (LinkException error) when (error.RemoteCode == CloseCode.UnknownPeer && retries < MaxUnknownPeerRetries)
            {
                var isCurrentDial = await _context.Loop
                    .InvokeAsync(() => _dialTable.TrySetRequestSent(dial.Peer, dial.Number, isSent: false)).ConfigureAwait(false);
                if (!isCurrentDial)
                    throw new OperationCanceledException(dial.Token);
                await node.CatalogExchanges.ExchangeAsync(node, signedEntry.Entry.Address, dial.Token).ConfigureAwait(false);
            }
            finally
            {
                if (!keepLink)
                {
                    dial.Detach();
                    await link.DisposeAsync().ConfigureAwait(false);
                }
            }
        }
    }

    private async ValueTask<DialResult> HandshakeAsync(DialAttempt dial, Link link, SignedPeerEntry signedEntry)
    {
        var linkSecret = BondSecrets.Export(link, _context.GroupId);
        List<SignedPeerEntry> memberEntries = []; // introduces the other members to the peer
        BondExtension? extension = null; // the part of the handshake that .NET nodes send and Rust nodes do not
        var isCurrentDial = await _context.Loop.InvokeAsync(() =>
        {
            memberEntries = CollectMemberEntries(link);
            extension = CreateLocalExtension();

            // If both nodes dial each other, the table needs to know whether this request was sent to decide which dial wins.
            return _dialTable.TrySetRequestSent(dial.Peer, dial.Number);
        }).ConfigureAwait(false);
        if (!isCurrentDial)
            throw new OperationCanceledException(dial.Token);

        using var deadline = new Deadline(
            _context.TimeProvider, _context.NodeContext.Options.HandshakeTimeout, "A group handshake", dial.Peer, null, dial.Token);
        var request = BondHandshake.EncodeRequest(
            _context.NetworkId, _context.GroupId, BondProof.Compute(_context.Key, linkSecret, _context.LocalId), memberEntries, extension);
        await link.SendRawAsync(request, deadline).ConfigureAwait(false);
        var payload = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        if (!BondHandshake.TryReadResponse(payload.ToArray(), out var response))
            return await RejectAsync(link, CloseCode.InvalidHandshake).ConfigureAwait(false);
        response = response with { Extension = FilterExtension(response.Extension) }; // null if this node has extensions disabled
        if (!BondProof.Verify(response.Proof, _context.Key, linkSecret, dial.Peer))
            return await RejectAsync(link, CloseCode.InvalidProof).ConfigureAwait(false);
        if (!HasRequiredExtension(response.Extension)) // for example, a group with a quorum must know whether the peer votes
            return await RejectAsync(link, CloseCode.GroupNotAllowed).ConfigureAwait(false);
        if (RunsUnsupportedRelease(signedEntry, response.Extension))
            return await RejectAsync(link, CloseCode.GroupNotAllowed).ConfigureAwait(false);
        return new DialResult(link, response, Code: null, FailureReason: null);
    }

    private static async ValueTask<DialResult> RejectAsync(Link link, CloseCode code)
    {
        try
        {
            await link.CloseAsync(code).ConfigureAwait(false);
        }
        catch (LinkException)
        {
            // The peer closed the link first, which has the same result.
        }

        return DialResult.Failed(code, $"its handshake response was rejected with {code}");
    }

    private void OnDialFinished(DialAttempt dial, DialResult outcome)
    {
        if (_dials.TryGetValue(dial.Peer, out var current) && current == dial)
            _dials.Remove(dial.Peer);
        dial.Detach();
        dial.Dispose();
        if (outcome.Link is { } link)
        {
            OnDialSucceeded(dial, link, outcome.Response);
        }
        else if (_dialTable.IsCurrentDial(dial.Peer, dial.Number))
        {
            var isRefused = outcome.Code == CloseCode.InvalidProof || outcome.Code == CloseCode.GroupNotAllowed;
            var level = isRefused ? LogLevel.Warning : LogLevel.Debug;
            GroupsLog.DialFailed(_context.Logger, level, _context.GroupId, dial.Peer, outcome.FailureReason ?? "");
            var hasJustReachedLimit = _dialTable.RecordCapacity(dial.Peer, hasCapacity: !IsCapacityRejection(dial, outcome.Code));
            if (hasJustReachedLimit)
                GroupsLog.ConnectionLimitReached(_context.Logger, _context.GroupId, dial.Peer);
            _dialTable.OnDialFailed(dial.Peer, dial.Number, isRefused, _context.Now, _context.NodeContext.IsSilent(dial.Peer));
            if (outcome.Code == CloseCode.GroupNotFound && _membershipEvidence.TryGetValue(dial.Peer, out var evidence))
            {
                // Another member may have hinted that the peer is a member, but the peer has left. If it rejoins, its own discovery record
                // will list the group again.
                (evidence.IsHinted, evidence.HasDeniedMembership) = (false, true);
                UpdateDialTarget(dial.Peer, evidence, entryChanged: false);
            }
        }

        ExecuteDialTableEffects();
    }

    // A .NET node at its connection limit rejects a dial with NoCapacity or, if the dial has a connection of its own, with Cancelled. All
    // other causes of Cancelled during a handshake are transient. Rust nodes have no connection limit.
    private bool IsCapacityRejection(DialAttempt dial, CloseCode? code) =>
        code == CloseCode.NoCapacity || (code == CloseCode.Cancelled && !dial.IsShared && IsKnownDotNetPeer(dial.Peer));

    private bool IsKnownDotNetPeer(PeerId peer) => _membershipEvidence.GetValueOrDefault(peer)?.Entry is { Entry.IsRustPeer: false };

    /// <summary>
    /// Notifies the observer when this node becomes, or stops being, excluded from the group. An excluded node cannot connect to the
    /// other members, and must not start a separate log on its own.
    /// </summary>
    private void CheckExclusion()
    {
        // A suspended group creates no bonds on purpose. A node is also excluded if the other members' connection limits leave it without
        // bonds. That matters only without a quorum, because a quorum already prevents a separate log.
        var hasNoBonds = All.Length == 0;
        var isExcluded = _context.IsSuspended || (hasNoBonds && !_context.RequiresQuorum && _dialTable.IsRejectedForCapacity);

        // A refused peer may already lead the group. A member that has joined it keeps serving, so that a stray old node causes no outage.
        _hasHadLeader |= _observer.Leader is not null;
        isExcluded |= !_hasHadLeader && !_context.RequiresQuorum && _context.Discovery.Driver.Node.Faults.UnsupportedPeer is not null;
        if (isExcluded == _isExcluded)
            return;
        _isExcluded = isExcluded;
        _observer.OnExclusionChanged(isExcluded);
    }

    private void OnDialSucceeded(DialAttempt dial, Link link, BondHandshake.HandshakeBody response)
    {
        var bondNumber = ++_lastBondNumber;
        var signedEntry = _context.NodeContext.FindPeerEntry(dial.Peer) ?? _membershipEvidence.GetValueOrDefault(dial.Peer)?.Entry;
        var isIncompatible = signedEntry is not null && _dialTable.IsCurrentDial(dial.Peer, dial.Number)
            && !(HasCompatibleFeatureLevel(dial.Peer, response.Extension) && HasCompatibleTypes(signedEntry, response.Extension));
        if (isIncompatible)
            _dialTable.OnDialFailed(dial.Peer, dial.Number, isPersistentRejection: true, _context.Now);

        // The dial table returns false for an obsolete dial, which includes the incompatible dial that was just reported as failed.
        if (!_isStopped && signedEntry is not null
            && _dialTable.OnDialSucceeded(dial.Peer, dial.Number, bondNumber, response.Extension?.ProcessInstanceId, _context.Now))
        {
            Register(new BondConnection(_context, this, link, bondNumber, signedEntry, response.Extension), response.Entries);
            return;
        }

        var obsoleteDialCode = _isStopped ? CloseCode.Cancelled : CloseCode.AlreadyBonded;
        link.Abort(isIncompatible ? CloseCode.GroupNotAllowed : obsoleteDialCode);
        _tasks.Start(async () => await link.DisposeAsync().ConfigureAwait(false));
    }

    private sealed record DialResult(Link? Link, BondHandshake.HandshakeBody Response, CloseCode? Code, string? FailureReason)
    {
        public static DialResult Failed(CloseCode? code, string reason) => new(Link: null, Response: default, code, reason);
    }
}
