namespace Mosaik.Networking.Protocol.Routers;

/// <summary>
/// A port mapping protocol, modeled as a sequence of requests to the router in which each request depends on the previous response.
/// </summary>
internal abstract class MappingProtocol
{
    public abstract string Name { get; }

    /// <summary>The request to send next.</summary>
    public abstract RouterRequest CurrentRequest { get; }

    /// <summary>Starts the sequence that creates or renews a mapping.</summary>
    public abstract void BeginMapping(MappingTarget target, uint lifetimeSeconds);

    /// <summary>Starts the single request that deletes the last granted mapping.</summary>
    public abstract void BeginRelease();

    /// <summary>Handles a datagram from the given port of the router. Returns null if it is not a response to the current request.</summary>
    public abstract MappingStep? HandleResponse(int port, ReadOnlySpan<byte> datagram);

    /// <summary>Handles an HTTP response. Returns null if no HTTP request is pending.</summary>
    public virtual MappingStep? HandleResponse(int status, string body) => null;
}
