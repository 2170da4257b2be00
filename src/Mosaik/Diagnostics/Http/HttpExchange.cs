using System.Globalization;
using System.Text;

namespace Mosaik.Diagnostics.Http;

/// <summary>One HTTP request and the stream for its response. The path has no query string, and a missing Host header is empty.</summary>
internal sealed record HttpExchange(string Method, string Path, string Host, Stream Stream)
{
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Parses the request line and headers. Returns null if they are malformed.</summary>
    public static HttpExchange? Parse(ReadOnlySpan<byte> headerBytes, Stream stream)
    {
        var lines = Encoding.Latin1.GetString(headerBytes).Split("\r\n");
        if (lines[0].Split(' ') is not [var method, ['/', ..] target, ['H', 'T', 'T', 'P', '/', '1', '.', _]])
            return null;
        var host = lines.FirstOrDefault(static l => l.StartsWith("Host:", StringComparison.OrdinalIgnoreCase));
        return new HttpExchange(method, target.Split('?')[0], host?["Host:".Length..].Trim() ?? "", stream);
    }

    /// <summary>Writes a complete response. The status looks like <c>200 OK</c>, and each additional header ends with CRLF.</summary>
    public async ValueTask RespondAsync(
        string status, string contentType, ReadOnlyMemory<byte> body, string headers = "", CancellationToken cancellationToken = default)
    {
        await WriteHeadersAsync(
            status, contentType, string.Create(CultureInfo.InvariantCulture, $"Content-Length: {body.Length}\r\n{headers}"), cancellationToken).ConfigureAwait(false);
        if (Method != "HEAD")
            await WriteAsync(body, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Writes part of the response, with a timeout in case the client stops reading.</summary>
    /// <exception cref="OperationCanceledException">The write timed out, or the server is stopping.</exception>
    public async ValueTask WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken = default)
    {
        using var timeout = new CancellationTokenSource(WriteTimeout, TimeProvider.System);
        using var linkedSource = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        await Stream.WriteAsync(bytes, linkedSource.Token).ConfigureAwait(false);
    }

    /// <summary>Writes the headers of a streaming response, whose body continues until the connection closes.</summary>
    public ValueTask WriteHeadersAsync(string status, string contentType, string headers = "", CancellationToken cancellationToken = default) =>
        WriteAsync(
            Encoding.Latin1.GetBytes(
                $"HTTP/1.1 {status}\r\nContent-Type: {contentType}\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"
                + $"{headers}Connection: close\r\n\r\n"),
            cancellationToken);
}
