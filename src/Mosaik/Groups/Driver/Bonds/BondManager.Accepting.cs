using Mosaik.Discovery;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Frames;

namespace Mosaik.Groups.Driver.Bonds;

// The acceptor's side of the handshake, from step 6 onward (docs/protocol/groups.md#handshake).
internal sealed partial class BondManager
{
    /// <summary>Validates an incoming handshake. It runs outside the group's loop.</summary>
    /// <returns>The close code to reject it with, or null if a new bond now owns the link.</returns>
    public async ValueTask<CloseCode?> AdmitAsync(Link link, BondHandshake.Start start, SignedPeerEntry caller)
    {
        var offer = new Offer(
            link,
            start.Rest,
            caller,
            _context.IsValid(caller.Entry, out _),
            BondProof.Verify(start.Rest.Proof, _context.Key, BondSecrets.Export(link, _context.GroupId), link.RemoteId));
        CloseCode? code = null;
        var isAnswered = await _context.Loop.AskAsync(() =>
        {
            code = Judge(offer);
            return true;
        }).ConfigureAwait(false);
        if (offer.Explanation is { } explanation)
            await ExplainAsync(link, explanation).ConfigureAwait(false);
        return isAnswered ? code : CloseCode.GroupNotFound;
    }

    /// <summary>
    /// Runs the checks in the order of the specification, and creates the bond if they pass. It runs on the loop, so the state cannot
    /// change between checks.
    /// </summary>
    private CloseCode? Judge(Offer offer)
    {
        var (peer, extension) = (offer.Link.RemoteId, Understood(offer.Rest.Extension));
        if (_stopped || _context.IsSuspended || !_context.Node.Cluster.Admits(offer.Caller))
            return CloseCode.GroupNotFound;
        var isSilent = _bonds.TryGet(peer, out var existing) && existing.HasMissedHeartbeat;
        var verdict = _table.CheckInbound(peer, extension?.Process, isSilent);
        if (verdict == InboundVerdict.AlreadyBonded)
            return CloseCode.AlreadyBonded;
        if (!offer.IsValid || !IsSufficient(extension))
            return CloseCode.GroupNotAllowed;
        if (!offer.IsProven)
            return CloseCode.InvalidProof;
        if (IsOutdated(peer, extension))
            return CloseCode.GroupNotAllowed;
        if (offer.Link.Connection.CloseInfo is not null)
            return CloseCode.Cancelled; // the peer disconnected during validation
        if (!AdmitsLevel(peer, extension))
        {
            // A version without feature levels would mistake the explanation for an admission.
            offer.Explanation = extension?.Profile.Levels is null ? null : EncodeEnd(offer.Link, []);
            return CloseCode.GroupNotAllowed;
        }

        if (!AdmitsTypes(offer.Caller, extension))
        {
            offer.Explanation = EncodeEnd(offer.Link, []);
            return CloseCode.GroupNotAllowed;
        }

        var number = ++_lastBond;
        var entries = EntriesOfBonds(offer.Link);
        _table.AcceptInbound(peer, number, extension?.Process, _context.Now);
        CarryOut();
        var bond = new BondConnection(_context, this, offer.Link, number, offer.Caller, extension);
        SendEnd(bond, entries);
        Register(bond, offer.Rest.Entries);
        return null;
    }

    /// <summary>Queues the handshake response as the bond's first frame, so that no other message can precede it.</summary>
    private void SendEnd(BondConnection bond, List<SignedPeerEntry> entries)
    {
        var bytes = EncodeEnd(bond.Link, entries);
        var frame = SharedFrame.Rent(bytes.Length);
        bytes.CopyTo(frame.Room);
        frame.Seal(bytes.Length);
        bond.Send(frame, FrameKind.Message);
        frame.Release();
    }

    private byte[] EncodeEnd(Link link, List<SignedPeerEntry> entries) =>
        BondHandshake.EncodeEnd(BondProof.Of(_context.Key, BondSecrets.Export(link, _context.GroupId), _context.LocalId), entries, OwnExtension());

    private sealed record Offer(Link Link, BondHandshake.End Rest, SignedPeerEntry Caller, bool IsValid, bool IsProven)
    {
        /// <summary>The response that a rejected peer receives before the link is closed, or null to send none.</summary>
        public byte[]? Explanation { get; set; }
    }
}
