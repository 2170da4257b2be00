namespace Mosaik.Quic.Endpoint;

/// <summary>Counters of an endpoint; plain fields, written by the endpoint core alone.</summary>
internal sealed class EndpointStatistics
{
    public ulong EmptyDatagrams;

    /// <summary>Incoming connections whose handshake was started.</summary>
    public ulong ConnectionsAccepted;

    /// <summary>Initials dropped because of a limit on handshakes.</summary>
    public ulong HandshakesDropped;

    /// <summary>Initials answered with a close: CONNECTION_REFUSED or INVALID_TOKEN.</summary>
    public ulong ConnectionsRefused;

    /// <summary>Initials answered with Retry.</summary>
    public ulong RetriesSent;

    /// <summary>Stateless resets sent.</summary>
    public ulong ResetsSent;

    /// <summary>Version Negotiation packets sent.</summary>
    public ulong VersionNegotiationsSent;
}
