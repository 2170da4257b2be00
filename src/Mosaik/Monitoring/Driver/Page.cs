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
        Policy = PolicyOf(ContentOf(text, "style"), $"connect-src 'self'; form-action 'none'; script-src {HashOf(ContentOf(text, "script"))}");
    }

    public byte[] Bytes { get; }

    /// <summary>Its Content-Security-Policy.</summary>
    public string Policy { get; }

    /// <summary>Returns a Content-Security-Policy that allows only one inline style, inline images and the given directives.</summary>
    public static string PolicyOf(string style, string directives) =>
        $"default-src 'none'; img-src data:; base-uri 'none'; frame-ancestors 'none'; {directives}; style-src {HashOf(style)}";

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

    private static string HashOf(string content) => $"'sha256-{Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(content)))}'";

    /// <summary>The text inside the page's only element of a kind.</summary>
    private static string ContentOf(string page, string element)
    {
        var start = page.IndexOf($"<{element}>", StringComparison.Ordinal) + element.Length + 2;
        var end = page.IndexOf($"</{element}>", StringComparison.Ordinal);
        return page[start..end];
    }
}
