using System.Net;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection;

/// <summary>The services that an endpoint provides to its connections. Implementations must not call back into the connection.</summary>
internal interface IConnectionOwner
{
    /// <summary>The addresses at which the endpoint can be reached without a relay, best candidate first.</summary>
    IReadOnlyList<IPEndPoint> LocalAddresses => [];

    /// <summary>Signals that the connection may have data to send, a new deadline or an event.</summary>
    void OnWorkAvailable(QuicConnectionCore connection);

    /// <summary>Creates a connection id and routes it to the connection.</summary>
    ulong IssueConnectionId(QuicConnectionCore connection);

    /// <summary>Removes an id from the routing table.</summary>
    void RetireConnectionId(ulong connectionId);

    /// <summary>Returns the stateless reset token of a local id.</summary>
    StatelessResetToken GetResetToken(ulong connectionId);

    /// <summary>Registers a peer's reset token: an unroutable datagram that ends in this token resets the connection.</summary>
    void AddPeerResetToken(QuicConnectionCore connection, in StatelessResetToken token);

    /// <summary>Creates a NEW_TOKEN token that validates the client's address on its next connection.</summary>
    byte[] CreateAddressToken(TimeSpan now, in PathAddress client);

    /// <summary>Stores a NEW_TOKEN token received from the connection's server.</summary>
    void StoreAddressToken(QuicConnectionCore connection, ReadOnlySpan<byte> token);

    void RemovePeerResetToken(QuicConnectionCore connection, in StatelessResetToken token);
}
