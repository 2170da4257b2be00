namespace Mosaik.Relay.Protocol;

/// <summary>
/// The transport of a <see cref="RelayServerClient"/>. Its methods run under the core's lock, so they must not block or call the core.
/// </summary>
internal interface IRelayConnection
{
    /// <summary>Signals that a frame is queued or that the client is closing.</summary>
    void Wake();

    /// <summary>Closes the connection because of a timeout or protocol violation.</summary>
    void Abort(string reason);
}
