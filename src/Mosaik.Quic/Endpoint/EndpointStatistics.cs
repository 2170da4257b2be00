namespace Mosaik.Quic.Endpoint;

/// <summary>The counters of an endpoint. Only <see cref="QuicEndpointCore"/> writes these fields.</summary>
internal sealed class EndpointStatistics
{
    public ulong EmptyDatagrams;

    public ulong IncomingHandshakesStarted;

    /// <summary>Initial packets dropped because too many handshakes were in progress.</summary>
    public ulong HandshakesDropped;

    /// <summary>Initial packets rejected with CONNECTION_REFUSED or INVALID_TOKEN.</summary>
    public ulong ConnectionsRefused;

    public ulong RetriesSent;

    public ulong ResetsSent;

    public ulong VersionNegotiationsSent;
}
