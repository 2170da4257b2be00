using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>What a router is asked.</summary>
internal abstract record RouterQuestion
{
    /// <summary>A datagram, sent to each of these.</summary>
    internal sealed record Datagram(byte[] Bytes, params IPEndPoint[] To) : RouterQuestion;

    /// <summary>A request of HTTP: GET, or POST if it has an action of SOAP and a body.</summary>
    internal sealed record Web(Uri Url, string? Action = null, string Body = "") : RouterQuestion;
}
