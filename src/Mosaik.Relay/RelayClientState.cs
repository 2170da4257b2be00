namespace Mosaik.Relay;

/// <summary>The state of a node's connection to a relay.</summary>
internal abstract record RelayClientState
{
    private RelayClientState()
    {
    }

    /// <summary>The client is not connected and keeps retrying. Datagrams are queued for up to 3 s.</summary>
    /// <param name="Failure">Why the last attempt failed or the last connection closed; null before the first failure.</param>
    internal sealed record Connecting(string? Failure) : RelayClientState;

    /// <summary>The client is authenticated, and the relay forwards its datagrams.</summary>
    internal sealed record Connected : RelayClientState;

    /// <summary>The relay rejected this node. The client retries once a minute.</summary>
    /// <param name="Reason">The reason for the rejection.</param>
    internal sealed record Refused(string Reason) : RelayClientState;
}
