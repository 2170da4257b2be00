namespace Mosaik.Relay.Driver;

/// <summary>Thrown when a relay is reachable but rejects the node.</summary>
internal sealed class RelayRefusedException(string message) : Exception(message);
