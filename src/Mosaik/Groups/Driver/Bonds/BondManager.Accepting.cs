using Mosaik.Discovery;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Sharing;
using Mosaik.Networking.Frames;

namespace Mosaik.Groups.Driver.Bonds;

// The accepting side of the handshake that creates a bond (a connection between two group members; docs/protocol/groups.md#handshake).
// The initiator needs valid tickets (credentials) and a proof that it knows the group key. The proof is bound to a secret exported from TLS.
// A .NET node, unlike a Rust node, also sends an extension block. The block must show that the node can read the group's log, which
// depends on its release, its serialized types and its feature level (state machine version).
internal sealed partial class BondManager
{
    /// <summary>Validates an incoming handshake. It runs outside the group's loop.</summary>
    /// <returns>The close code with which to reject the handshake, or null if it was accepted and a new bond now owns the link.</returns>
    public async ValueTask<CloseCode?> AdmitAsync(Link link, BondHandshake.Request request, SignedPeerEntry initiator)
    {
        var handshake = new InboundHandshake(
            link,
            request.Body,
            initiator,
            _context.HasValidTickets(initiator.Entry, out _),
            BondProof.Verify(request.Body.Proof, _context.Key, BondSecrets.Export(link, _context.GroupId), link.RemoteId));
        CloseCode? code = null;
        var wasHandled = await _context.Loop.RunAsync(() => code = AcceptOrReject(handshake)).ConfigureAwait(false);
        if (handshake.RejectionResponse is { } rejectionResponse)
            await SendRejectionResponseAsync(link, rejectionResponse).ConfigureAwait(false);
        return wasHandled ? code : CloseCode.GroupNotFound;
    }

    /// <summary>
    /// Runs the admission checks in the order that the protocol specifies, and creates the bond if they pass. This method runs on the
    /// group's loop, so the state cannot change between checks.
    /// </summary>
    private CloseCode? AcceptOrReject(InboundHandshake handshake)
    {
        var peer = handshake.Link.RemoteId;
        var extension = FilterExtension(handshake.Body.Extension); // null if either side does not use extensions
        if (_isStopped || _context.IsSuspended || !_context.NodeContext.Cluster.IsPeerAllowed(handshake.Initiator))
            return CloseCode.GroupNotFound;

        // The dial table allows one bond per peer. A new bond may replace the existing one if the peer has restarted or seems unresponsive.
        var hasMissedHeartbeat = _bonds.TryGet(peer, out var existing) && existing.HasMissedHeartbeat;
        var decision = _dialTable.CheckInbound(peer, extension?.ProcessInstanceId, hasMissedHeartbeat);
        if (decision == InboundBondDecision.AlreadyBonded)
            return CloseCode.AlreadyBonded;
        if (!handshake.HasValidTickets || !HasRequiredExtension(extension))
            return CloseCode.GroupNotAllowed;
        if (!handshake.HasValidProof)
            return CloseCode.InvalidProof;
        if (RunsUnsupportedRelease(handshake.Initiator, extension))
            return CloseCode.GroupNotAllowed;
        if (handshake.Link.Connection.CloseInfo is not null)
            return CloseCode.Cancelled; // the peer disconnected during validation
        if (!HasCompatibleFeatureLevel(peer, extension) || !HasCompatibleTypes(handshake.Initiator, extension))
        {
            handshake.RejectionResponse = EncodeResponse(handshake.Link, []); // shows the peer why it was rejected
            return CloseCode.GroupNotAllowed;
        }

        // Other groups' dials may still wait for the earlier process. Until they end, this node would reject the dials of the new process.
        if (existing is { Link.Connection: StreamConnection { Shared: var earlier } } && existing.Extension?.ProcessInstanceId != extension?.ProcessInstanceId
            && earlier != (handshake.Link.Connection as StreamConnection)?.Shared)
            earlier.AbortUnansweredLinks();

        // Accept. Each side lists the members that it is connected to (their peer entries), so that the other side can connect to them too.
        var bondNumber = ++_lastBondNumber;
        var peerEntries = CollectMemberEntries(handshake.Link);
        _dialTable.AcceptInbound(peer, bondNumber, extension?.ProcessInstanceId, _context.Now);
        ExecuteDialTableEffects();
        var bond = new BondConnection(_context, this, handshake.Link, bondNumber, handshake.Initiator, extension);
        SendResponse(bond, peerEntries);
        Register(bond, handshake.Body.Entries);
        return null;
    }

    /// <summary>Queues the handshake response as the bond's first frame, so that no other message can precede it.</summary>
    private void SendResponse(BondConnection bond, List<SignedPeerEntry> peerEntries)
    {
        var bytes = EncodeResponse(bond.Link, peerEntries);
        var frame = SharedFrame.Rent(bytes.Length);
        bytes.CopyTo(frame.FreeSpan);
        frame.Seal(bytes.Length);
        bond.Send(frame, FrameKind.Message);
        frame.Release();
    }

    private byte[] EncodeResponse(Link link, List<SignedPeerEntry> peerEntries) => BondHandshake.EncodeResponse(
        BondProof.Compute(_context.Key, BondSecrets.Export(link, _context.GroupId), _context.LocalId), peerEntries, CreateLocalExtension());

    private sealed record InboundHandshake(
        Link Link, BondHandshake.HandshakeBody Body, SignedPeerEntry Initiator, bool HasValidTickets, bool HasValidProof)
    {
        /// <summary>The response that a rejected peer receives before the link is closed, or null to send none.</summary>
        public byte[]? RejectionResponse { get; set; }
    }
}
