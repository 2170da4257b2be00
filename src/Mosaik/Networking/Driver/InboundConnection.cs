using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>An accepted connection, as passed to its protocol's handler.</summary>
internal sealed class InboundConnection(
    LinkContext context, WireProtocol protocol, ITransportConnection connection, long acceptedAt)
{
    public WireProtocol Protocol { get; } = protocol;

    public ITransportConnection Connection { get; } = connection;

    /// <summary>The authenticated id of the peer.</summary>
    public PeerId RemoteId => Connection.RemoteId;

    /// <summary>
    /// Starts the deadline by which the peer must open its stream and send its first message. The time is measured from when the connection
    /// was accepted, so it includes any wait caused by connection limits.
    /// </summary>
    public Deadline StartDeadline(CancellationToken cancellationToken) =>
        StartDeadline(Protocol.FirstMessageTimeout, cancellationToken);

    public Deadline StartDeadline(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var remaining = timeout - context.TimeProvider.GetElapsedTime(acceptedAt);
        return new Deadline(
            context.TimeProvider, remaining, $"Waiting for the first message of {Protocol}", RemoteId, null, cancellationToken);
    }

    public ValueTask<Link> AcceptLinkAsync(Deadline deadline, CancellationToken ownerToken) =>
        Link.AcceptAsync(context, Protocol, Connection, deadline, ownerToken);
}
