namespace Mosaik.Relay.Protocol;

/// <summary>
/// The network connection of a <see cref="RelayServerClient"/>. <see cref="RelayServerCore"/> calls these methods under its lock, so they
/// must not block or call back into it.
/// </summary>
internal interface IRelayConnection
{
    /// <summary>Signals that a frame is queued or that the client is closing.</summary>
    void Wake();

    /// <summary>Closes the connection because of a timeout or protocol violation.</summary>
    void Abort(string reason);
}
