using System.Text;

namespace Mosaik.Relay.Protocol;

/// <summary>A minimal parser for the head (request line and headers) of an HTTP/1.1 request (RFC 9112 §2.1).</summary>
internal sealed class RelayHttpRequest
{
    /// <summary>The maximum size of the head, in bytes.</summary>
    public const int MaxLength = 8 * 1024;

    private readonly Dictionary<string, string> _headers = new(StringComparer.OrdinalIgnoreCase);

    private readonly bool _isHttp10;

    private RelayHttpRequest(string method, string target, bool isHttp10)
    {
        _isHttp10 = isHttp10;
        Method = method;
        var queryStart = target.IndexOf('?', StringComparison.Ordinal);
        Path = queryStart < 0 ? target : target[..queryStart];
        Query = queryStart < 0 ? "" : target[(queryStart + 1)..];
    }

    public string Method { get; }

    public string Path { get; }

    /// <summary>The query string, without the question mark.</summary>
    public string Query { get; }

    /// <summary>
    /// Whether the connection must close after this request. This is true if the request uses HTTP/1.0, has <c>Connection: close</c>, or
    /// has a body (the relay never reads request bodies).
    /// </summary>
    public bool ClosesConnection =>
        _isHttp10 || HasToken("Connection", "close") || this["Transfer-Encoding"].Length > 0 || this["Content-Length"] is not ("" or "0");

    /// <summary>The value of a header, or an empty string if it is missing. Repeated headers are joined with commas.</summary>
    public string this[string header] => _headers.GetValueOrDefault(header, "");

    /// <summary>Returns the length of the head at the start of <paramref name="bytes"/>, or 0 if it is incomplete.</summary>
    public static int FindHeadEnd(ReadOnlySpan<byte> bytes)
    {
        var end = bytes.IndexOf("\r\n\r\n"u8);
        return end < 0 ? 0 : end + 4;
    }

    /// <summary>Parses a head, including its terminating empty line.</summary>
    /// <returns>Null if the head is malformed.</returns>
    public static RelayHttpRequest? Read(ReadOnlySpan<byte> head)
    {
        var lines = Encoding.Latin1.GetString(head).Split("\r\n");
        if (lines[0].Split(' ') is not [{ Length: > 0 } method, ['/', ..] target, "HTTP/1.1" or "HTTP/1.0"])
            return null;
        var request = new RelayHttpRequest(method, target, lines[0].EndsWith('0')); // some proxies and monitors speak 1.0
        foreach (var line in lines.Skip(1).TakeWhile(static l => l.Length > 0))
        {
            var colon = line.IndexOf(':', StringComparison.Ordinal);
            if (colon < 1 || line.AsSpan(0, colon).ContainsAny(" \t"))
                return null;
            var (name, value) = (line[..colon], line[(colon + 1)..].Trim(' ', '\t'));
            request._headers[name] = request._headers.TryGetValue(name, out var previousValue) ? $"{previousValue}, {value}" : value;
        }

        return request;
    }

    /// <summary>Whether a header's value contains the token, ignoring case.</summary>
    public bool HasToken(string header, string token) => GetTokens(header).Contains(token, StringComparer.OrdinalIgnoreCase);

    /// <summary>Splits a header's value at commas and white space.</summary>
    public string[] GetTokens(string header) => this[header].Split([',', ' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
}
