using System.Globalization;
using System.Text;

namespace Mosaik.Relay.Protocol;

/// <summary>The response to a <see cref="RelayHttpRequest"/>.</summary>
/// <param name="Status">The status code and reason phrase.</param>
/// <param name="Body">The body, or null if the status code does not allow one.</param>
/// <param name="Headers">Additional headers.</param>
internal sealed record RelayHttpResponse(string Status, string? Body = "", params (string Name, string Value)[] Headers)
{
    /// <summary>The negotiated WebSocket subprotocol, or null if the connection is not upgraded.</summary>
    public string? Protocol { get; init; }

    /// <summary>Whether the request was rejected because its access token is wrong or missing.</summary>
    public bool IsWrongToken { get; init; }

    /// <summary>Serializes the response.</summary>
    /// <param name="closeConnection">Whether to add <c>Connection: close</c>.</param>
    /// <param name="includeBody">False for a response to HEAD, which includes only the body's length.</param>
    public byte[] Serialize(bool closeConnection, bool includeBody)
    {
        var text = new StringBuilder("HTTP/1.1 ").Append(Status).Append("\r\n");
        foreach (var (name, value) in Headers)
            text.Append(name).Append(": ").Append(value).Append("\r\n");
        if (Body is not null)
            text.Append(CultureInfo.InvariantCulture, $"Content-Length: {Encoding.UTF8.GetByteCount(Body)}\r\n");
        if (closeConnection)
            text.Append("Connection: close\r\n");
        return Encoding.UTF8.GetBytes(text.Append("\r\n").Append(includeBody ? Body : null).ToString());
    }
}
