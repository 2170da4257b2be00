using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>The result of handling a router's response during port mapping.</summary>
internal abstract record MappingStep
{
    /// <summary>The protocol has another request to send.</summary>
    internal sealed record SendNextRequest : MappingStep;

    /// <summary>The router forwards this external address for the given lifetime.</summary>
    internal sealed record Granted(IPEndPoint ExternalEndPoint, TimeSpan Lifetime) : MappingStep;

    /// <summary>The mapping failed. The reason never contains text supplied by the router.</summary>
    internal sealed record Refused(string Reason) : MappingStep;
}
