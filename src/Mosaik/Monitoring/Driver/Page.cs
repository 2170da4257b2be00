using System.Reflection;
using System.Security.Cryptography;
using System.Text;

namespace Mosaik.Monitoring.Driver;

/// <summary>The page for browsers, and what every server of it has to know. It may run its own script and talk to its server, and nothing else.</summary>
internal sealed class Page
{
    /// <summary>Pages that follow at a time.</summary>
    public const int MaxOpen = 48;

    /// <param name="owner">Has it as the resource <c>page.html</c>: programs that show no page do not carry it.</param>
    public Page(Assembly owner)
    {
        using var reader = new StreamReader(owner.GetManifestResourceStream("page.html")!); // it is built in
        var text = reader.ReadToEnd().ReplaceLineEndings("\n"); // as browsers do before they hash
        Bytes = Encoding.UTF8.GetBytes(text);
        Policy = "default-src 'none'; img-src data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
            + $"script-src {HashOf(text, "script")}; style-src {HashOf(text, "style")}";
    }

    public byte[] Bytes { get; }

    /// <summary>Its Content-Security-Policy.</summary>
    public string Policy { get; }

    /// <summary>Whether a request names this machine. A page of somebody else, whose name was made to lead here, does not.</summary>
    /// <param name="host">The header, with or without a port.</param>
    public static bool IsLoopback(string host)
    {
        var port = host.LastIndexOf(':');
        var name = port > host.LastIndexOf(']') ? host[..port] : host;
        return name is "127.0.0.1" or "[::1]" || name.Equals("localhost", StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>A message as a server-sent event.</summary>
    public static byte[] EventOf(string message) => Encoding.UTF8.GetBytes($"data: {message}\n\n");

    /// <summary>Allows the one element of a kind that the page has.</summary>
    private static string HashOf(string page, string element)
    {
        var start = page.IndexOf($"<{element}>", StringComparison.Ordinal) + element.Length + 2;
        var end = page.IndexOf($"</{element}>", StringComparison.Ordinal);
        return $"'sha256-{Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(page[start..end])))}'";
    }
}
