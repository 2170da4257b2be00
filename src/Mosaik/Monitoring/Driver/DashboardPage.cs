using System.Reflection;
using System.Security.Cryptography;
using System.Text;

namespace Mosaik.Monitoring.Driver;

/// <summary>
/// The dashboard's HTML page and helpers for serving it. The page's Content-Security-Policy allows only the embedded script and same-origin
/// requests.
/// </summary>
internal sealed class DashboardPage
{
    /// <summary>The maximum number of dashboards that are connected at the same time.</summary>
    public const int MaxOpen = 48;

    /// <param name="owner">
    /// The assembly that embeds <c>page.html</c>. The page is not embedded in the core library, so applications without a dashboard do not
    /// ship it.
    /// </param>
    public DashboardPage(Assembly owner)
    {
        using var reader = new StreamReader(owner.GetManifestResourceStream("page.html")!); // the resource is embedded
        var text = reader.ReadToEnd().ReplaceLineEndings("\n"); // browsers normalize line endings before computing CSP hashes
        Bytes = Encoding.UTF8.GetBytes(text);
        Policy = PolicyOf(ContentOf(text, "style"), $"connect-src 'self'; form-action 'none'; script-src {HashOf(ContentOf(text, "script"))}");
    }

    public byte[] Bytes { get; }

    /// <summary>The page's Content-Security-Policy.</summary>
    public string Policy { get; }

    /// <summary>Returns a Content-Security-Policy that allows only one inline style, inline images and the given directives.</summary>
    public static string PolicyOf(string style, string directives) =>
        $"default-src 'none'; img-src data:; base-uri 'none'; frame-ancestors 'none'; {directives}; style-src {HashOf(style)}";

    /// <summary>Whether the Host header is a loopback name. This check prevents DNS rebinding.</summary>
    /// <param name="host">The header, with or without a port.</param>
    public static bool IsLoopback(string host)
    {
        var port = host.LastIndexOf(':');
        var name = port > host.LastIndexOf(']') ? host[..port] : host;
        return name is "127.0.0.1" or "[::1]" || name.Equals("localhost", StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Encodes a message as a server-sent event.</summary>
    public static byte[] EventOf(string message) => Encoding.UTF8.GetBytes($"data: {message}\n\n");

    private static string HashOf(string content) => $"'sha256-{Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(content)))}'";

    /// <summary>Returns the text inside the page's only element with the given tag.</summary>
    private static string ContentOf(string page, string element)
    {
        var start = page.IndexOf($"<{element}>", StringComparison.Ordinal) + element.Length + 2;
        var end = page.IndexOf($"</{element}>", StringComparison.Ordinal);
        return page[start..end];
    }
}
