using Mosaik.Primitives;
using Mosaik.Relay;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>Connects to relays and measures their latency. Tests use an in-memory implementation.</summary>
internal interface IRelayNetwork
{
    /// <summary>Starts a connection that reconnects automatically until it is disposed.</summary>
    /// <param name="url">The relay.</param>
    /// <param name="identity">The identity key of the connecting node.</param>
    /// <param name="listener">Receives datagrams and state changes.</param>
    /// <returns>The connection, which is not yet established.</returns>
    IRelayConnection Connect(string url, SecretKey identity, IRelayListener listener);

    /// <summary>Checks whether a relay is reachable.</summary>
    /// <param name="url">The relay.</param>
    /// <param name="cancellationToken">Cancels the ping.</param>
    /// <returns>The response time, if the relay responded, and whether it supports address discovery.</returns>
    ValueTask<RelayPingResult> PingAsync(string url, CancellationToken cancellationToken);
}
