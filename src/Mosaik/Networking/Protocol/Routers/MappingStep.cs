using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>What follows from an answer of a router.</summary>
internal abstract record MappingStep
{
    /// <summary>There is a next question.</summary>
    internal sealed record Next : MappingStep;

    /// <summary>The router forwards this address, for so long.</summary>
    internal sealed record Granted(IPEndPoint Outside, TimeSpan Lifetime) : MappingStep;

    /// <summary>It does not. The reason has no text of the router's.</summary>
    internal sealed record Refused(string Reason) : MappingStep;
}
