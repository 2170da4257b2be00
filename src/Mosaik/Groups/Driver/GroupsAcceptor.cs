using Mosaik.Discovery;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Accepts connections from other group members. It reads each handshake request, and passes it to the group that the request names. Every
/// connection has a separate task and deadline.
/// </summary>
internal sealed class GroupsAcceptor(GroupsContext context, NetworkGroups groups) : IProtocolHandler
{
    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        var peer = inbound.RemoteId;
        if (ValidateInitiator(inbound, out var initiator) is { } rejection)
        {
            GroupsLog.HandshakeFailed(context.Logger, peer, $"rejected with {rejection}");
            await inbound.Connection.CloseAsync(rejection, rejection.Name).ConfigureAwait(false);
            return;
        }

        if (await ReadRequestAsync(inbound, termination).ConfigureAwait(false) is not var (link, payload))
            return;
        var keepLink = false;
        try
        {
            // ValidateInitiator has found the peer entry. Without a close code, the group has accepted the link and now owns it.
            var (code, group) = await DispatchAsync(link, payload, initiator!).ConfigureAwait(false);
            keepLink = code is null;
            if (code is { } refusal)
            {
                GroupsLog.HandshakeRefused(context.Logger, group, peer, refusal);
                await link.CloseAsync(refusal).ConfigureAwait(false);
            }
        }
        catch (LinkException error)
        {
            GroupsLog.HandshakeFailed(context.Logger, peer, error.Message); // the peer disconnected while it was being rejected
        }
        finally
        {
            if (!keepLink)
                await link.DisposeAsync().ConfigureAwait(false);
        }
    }

    private async ValueTask<(CloseCode? Code, GroupId Group)> DispatchAsync(
        Link link, ReadOnlyMemory<byte> payload, SignedPeerEntry initiator)
    {
        if (!BondHandshake.TryReadRequest(payload, out var request))
            return (CloseCode.InvalidHandshake, default);
        if (request.Network != context.NetworkId)
            return (CloseCode.DifferentNetwork, request.Group);
        if (groups.Find(request.Group) is not { } driver)
            return (CloseCode.GroupNotFound, request.Group);
        return (await driver.AdmitAsync(link, request, initiator).ConfigureAwait(false), request.Group);
    }

    private CloseCode? ValidateInitiator(InboundConnection inbound, out SignedPeerEntry? initiator)
    {
        initiator = context.FindPeerEntry(inbound.RemoteId);
        if (context.Discovery.Driver.Duplicates.MustYield)
            return CloseCode.GroupNotFound; // another process with the same node identity takes precedence
        if (initiator is null)
            return CloseCode.UnknownPeer;
        return context.ExceedsMaxRtt(inbound.RemoteId, inbound.Connection.Rtt) ? CloseCode.GroupNotAllowed : null;
    }

    /// <summary>
    /// Reads the handshake request (step 3 in docs/protocol/groups.md#handshake). Closes the link and returns null if the peer disconnects,
    /// times out or sends an invalid frame.
    /// </summary>
    private async ValueTask<(Link Link, ReadOnlyMemory<byte> Payload)?> ReadRequestAsync(
        InboundConnection inbound, CancellationToken termination)
    {
        Link? link = null;
        using var deadline = inbound.StartDeadline(context.Options.HandshakeTimeout, termination);
        try
        {
            link = await inbound.AcceptLinkAsync(deadline, termination).ConfigureAwait(false);
            var payload = await link.ReceiveAsync(deadline).ConfigureAwait(false);
            return (link, payload.ToArray());
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            GroupsLog.HandshakeFailed(context.Logger, inbound.RemoteId, error.Message);
            if (link is not null)
                await link.DisposeAsync().ConfigureAwait(false);
            return null;
        }
    }
}
