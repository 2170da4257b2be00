using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>A port mapping request to a router.</summary>
internal abstract record RouterRequest
{
    /// <summary>A UDP datagram that is sent to each of the given endpoints.</summary>
    internal sealed record Datagram(byte[] Bytes, params IPEndPoint[] Destinations) : RouterRequest;

    /// <summary>An HTTP request: POST if it has a SOAP action and a body, otherwise GET.</summary>
    internal sealed record Http(Uri Url, string? SoapAction = null, string Body = "") : RouterRequest;
}
