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
    public const int MaxConnectedDashboards = 48;

    private const string ResourcePrefix = "Web/";

    /// <summary>Joins the markup, the style sheet and the scripts into one document.</summary>
    /// <param name="assembly">
    /// The assembly that embeds the files. The files are not embedded in the core library, so applications without a dashboard do not
    /// ship them.
    /// </param>
    public DashboardPage(Assembly assembly)
    {
        var style = ReadFiles(assembly, ".css");
        var script = "'use strict';\n" + ReadFiles(assembly, ".js");
        Html = ReadFiles(assembly, ".html").Replace("<style>", "<style>" + style, StringComparison.Ordinal)
            .Replace("<script>", "<script>" + script, StringComparison.Ordinal);
        ContentSecurityPolicy = "default-src 'none'; img-src data:; base-uri 'none'; frame-ancestors 'none'; connect-src 'self'; form-action 'none'; "
            + $"script-src {FormatCspHash(script)}; style-src {FormatCspHash(style)}";
    }

    public string Html { get; }

    public string ContentSecurityPolicy { get; }

    /// <summary>Whether the Host header is a loopback name. This check prevents DNS rebinding.</summary>
    /// <param name="host">The header, with or without a port.</param>
    public static bool IsLoopback(string host)
    {
        var portSeparatorIndex = host.LastIndexOf(':');
        var name = portSeparatorIndex > host.LastIndexOf(']') ? host[..portSeparatorIndex] : host;
        return name is "127.0.0.1" or "[::1]" || name.Equals("localhost", StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>
    /// Encodes a message of the feed. The event's name identifies the format, because a page can reach another release during a rolling update.
    /// The page ignores other events, and reports a lost connection instead of misreading them.
    /// </summary>
    public static byte[] EncodeServerSentEvent(string message) => Encoding.UTF8.GetBytes($"event: status\ndata: {message}\n\n");

    private static string FormatCspHash(string content) => $"'sha256-{Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(content)))}'";

    private static string ReadFiles(Assembly assembly, string extension) => string.Concat(assembly.GetManifestResourceNames()
        .Where(name => name.StartsWith(ResourcePrefix, StringComparison.Ordinal) && name.EndsWith(extension, StringComparison.Ordinal))
        .Order(StringComparer.Ordinal)
        .Select(name =>
        {
            using var reader = new StreamReader(assembly.GetManifestResourceStream(name)!); // the assembly has listed this name
            return reader.ReadToEnd().ReplaceLineEndings("\n"); // browsers normalize line endings before computing CSP hashes
        }));
}
