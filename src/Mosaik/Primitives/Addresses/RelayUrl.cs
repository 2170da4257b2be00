using System.Buffers;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Mosaik.Primitives;

/// <summary>
/// Checks whether relay URLs are in canonical form (docs/protocol/links.md#addresses). A URL is canonical if normalization according to the
/// WHATWG URL standard leaves it unchanged. For simplicity, this class accepts only a subset of those URLs.
/// </summary>
internal static class RelayUrl
{
    private static readonly SearchValues<char> HostCharacters =
        SearchValues.Create("abcdefghijklmnopqrstuvwxyz0123456789-_");

    private static readonly SearchValues<char> HexDigits = SearchValues.Create("0123456789abcdef");

    private static readonly SearchValues<char> IPv6Characters = SearchValues.Create("0123456789abcdef:");

    private static readonly SearchValues<char> PathCharacters = SearchValues.Create(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~!$&'()*+,;=:@/%");

    private static readonly IdnMapping Idn = new() { AllowUnassigned = false, UseStd3AsciiRules = false };

    public static bool IsCanonical(ReadOnlySpan<char> url)
    {
        var isHttps = url.StartsWith("https://");
        if (url.Length > SettingText.MaxLength || (!isHttps && !url.StartsWith("http://")))
            return false;
        url = url[(isHttps ? "https://" : "http://").Length..];
        var slash = url.IndexOf('/');
        return slash > 0 && IsCanonicalAuthority(url[..slash], isHttps ? 443 : 80) && IsCanonicalPath(url[slash..]);
    }

    /// <summary>Normalizes a URL, for example by adding its trailing slash. Returns null if it has no canonical form.</summary>
    public static string? Canonicalize(string url)
    {
        if (url.Length > SettingText.MaxLength)
            return null;
        if (IsCanonical(url))
            return url;
        return Uri.TryCreate(url, UriKind.Absolute, out var parsed) && IsCanonical(parsed.AbsoluteUri) ? parsed.AbsoluteUri : null;
    }

    private static bool IsCanonicalAuthority(ReadOnlySpan<char> authority, int defaultPort)
    {
        var hostEnd = authority[0] == '[' ? authority.IndexOf(']') + 1 : authority.IndexOf(':');
        if (hostEnd == 0)
            return false; // an unclosed bracket or an empty host
        if (hostEnd > 0 && hostEnd < authority.Length && !IsCanonicalPort(authority[hostEnd..], defaultPort))
            return false;
        var host = hostEnd < 0 ? authority : authority[..hostEnd];
        return host[0] == '[' ? IsCanonicalIPv6(host[1..^1]) : IsCanonicalHostName(host);
    }

    private static bool IsCanonicalPort(ReadOnlySpan<char> portWithColon, int defaultPort) =>
        portWithColon[0] == ':'
        && portWithColon.Length is >= 2 and <= 6
        && portWithColon[1] is >= '1' and <= '9'
        && int.TryParse(portWithColon[1..], NumberStyles.None, CultureInfo.InvariantCulture, out var port)
        && port <= ushort.MaxValue
        && port != defaultPort;

    private static bool IsCanonicalHostName(ReadOnlySpan<char> host)
    {
        var hasTrailingDot = host[^1] == '.';
        var labels = hasTrailingDot ? host[..^1] : host;
        ReadOnlySpan<char> lastLabel = default;
        foreach (var range in labels.Split('.'))
        {
            lastLabel = labels[range];
            if (lastLabel.IsEmpty || lastLabel.ContainsAnyExcept(HostCharacters) || (lastLabel.StartsWith("xn--") && !IsCanonicalPunycode(lastLabel)))
                return false;
        }
        if (lastLabel.IsEmpty)
            return false;
        return !IsNumeric(lastLabel) || (!hasTrailingDot && IsCanonicalIPv4(host));
    }

    /// <summary>
    /// Whether a label is a decimal or hexadecimal number. If a host's last label is a number, URL parsers treat the host as an IPv4
    /// address.
    /// </summary>
    private static bool IsNumeric(ReadOnlySpan<char> label) =>
        !label.ContainsAnyExceptInRange('0', '9')
        || (label.StartsWith("0x") && !label[2..].ContainsAnyExcept(HexDigits));

    private static bool IsCanonicalIPv4(ReadOnlySpan<char> host) =>
        IPAddress.TryParse(host, out var address)
        && address.AddressFamily == AddressFamily.InterNetwork
        && host.SequenceEqual(address.ToString());

    private static bool IsCanonicalIPv6(ReadOnlySpan<char> host)
    {
        // The character check also rejects embedded IPv4 notation ('.') and scope ids ('%').
        if (host.IsEmpty || host.ContainsAnyExcept(IPv6Characters) || !IPAddress.TryParse(host, out var address))
            return false;
        return address.AddressFamily == AddressFamily.InterNetworkV6 && host.SequenceEqual(Rfc5952.Format(address));
    }

    /// <summary>
    /// Whether IDNA normalization leaves a Punycode label unchanged. The label must round-trip, and may contain only lowercase or caseless
    /// letters, marks, digits and hyphens. This rule is stricter than UTS 46, because .NET does not include the UTS 46 tables.
    /// </summary>
    private static bool IsCanonicalPunycode(ReadOnlySpan<char> label)
    {
        var text = label.ToString();
        try
        {
            var unicode = Idn.GetUnicode(text);
            return unicode != text && Idn.GetAscii(unicode) == text && unicode.EnumerateRunes().All(IsAllowedInLabel);
        }
        catch (ArgumentException)
        {
            return false; // the label is not valid Punycode
        }
    }

    private static bool IsAllowedInLabel(Rune rune) => Rune.GetUnicodeCategory(rune) switch
    {
        UnicodeCategory.LowercaseLetter or UnicodeCategory.OtherLetter => true,
        UnicodeCategory.NonSpacingMark or UnicodeCategory.SpacingCombiningMark => true,
        UnicodeCategory.DecimalDigitNumber => true,
        _ => rune.Value == '-',
    };

    private static bool IsCanonicalPath(ReadOnlySpan<char> path)
    {
        if (path.ContainsAnyExcept(PathCharacters))
            return false;
        foreach (var range in path.Split('/'))
        {
            if (IsDotSegment(path[range]))
                return false;
        }
        return true;
    }

    /// <summary>Whether a path segment is "." or "..", where each dot may be escaped as "%2e".</summary>
    private static bool IsDotSegment(ReadOnlySpan<char> segment) =>
        segment is "." or ".." or "%2e" or "%2E" or ".%2e" or ".%2E" or "%2e." or "%2E."
        || segment.Equals("%2e%2e", StringComparison.OrdinalIgnoreCase);
}
