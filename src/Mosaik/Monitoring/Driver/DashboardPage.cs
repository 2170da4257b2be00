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
    public const int MaxOpen = 48;

    private const string ResourcePrefix = "Web/";

    /// <summary>Joins the markup, the style sheet and the scripts into one document.</summary>
    /// <param name="owner">
    /// The assembly that embeds the files. The files are not embedded in the core library, so applications without a dashboard do not
    /// ship them.
    /// </param>
    public DashboardPage(Assembly owner)
    {
        var (style, script) = (ReadFiles(owner, ".css"), "'use strict';\n" + ReadFiles(owner, ".js"));
        Html = ReadFiles(owner, ".html").Replace("<style>", "<style>" + style, StringComparison.Ordinal).Replace("<script>", "<script>" + script, StringComparison.Ordinal);
        Policy = "default-src 'none'; img-src data:; base-uri 'none'; frame-ancestors 'none'; connect-src 'self'; form-action 'none'; "
            + $"script-src {HashOf(script)}; style-src {HashOf(style)}";
    }

    public string Html { get; }

    public string Policy { get; }

    /// <summary>Whether the Host header is a loopback name. This check prevents DNS rebinding.</summary>
    /// <param name="host">The header, with or without a port.</param>
    public static bool IsLoopback(string host)
    {
        var port = host.LastIndexOf(':');
        var name = port > host.LastIndexOf(']') ? host[..port] : host;
        return name is "127.0.0.1" or "[::1]" || name.Equals("localhost", StringComparison.OrdinalIgnoreCase);
    }

    public static byte[] EventOf(string message) => Encoding.UTF8.GetBytes($"data: {message}\n\n");

    private static string HashOf(string content) => $"'sha256-{Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(content)))}'";

    private static string ReadFiles(Assembly owner, string extension) => string.Concat(owner.GetManifestResourceNames()
        .Where(name => name.StartsWith(ResourcePrefix, StringComparison.Ordinal) && name.EndsWith(extension, StringComparison.Ordinal))
        .Order(StringComparer.Ordinal)
        .Select(name =>
        {
            using var reader = new StreamReader(owner.GetManifestResourceStream(name)!); // the assembly has listed this name
            return reader.ReadToEnd().ReplaceLineEndings("\n"); // browsers normalize line endings before computing CSP hashes
        }));
}
