using Mosaik.Discovery;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Frames;

namespace Mosaik.Groups.Driver.Bonds;

// The acceptor's side of a handshake, from step 6 on.
internal sealed partial class BondManager
{
    /// <summary>Judges a handshake that has arrived. Runs in a task of its own.</summary>
    /// <returns>The code to refuse it with; null when the link belongs to a bond now.</returns>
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

    /// <summary>The checks in the order of the specification; the loop's state cannot change in between.</summary>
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
            return CloseCode.Cancelled; // it left while it was being judged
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

    /// <summary>The answer is the first frame of the bond, so that nothing can come before it.</summary>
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
        /// <summary>The answer that a refused caller gets before the link is closed; null if it gets none.</summary>
        public byte[]? Explanation { get; set; }
    }
}
