using System.Net;

namespace Mosaik.Primitives;

/// <summary>
/// Parses the setting for a bootstrap peer. <c>ID@HOST:PORT</c> specifies a particular node, and <c>dns:HOST:PORT</c> specifies whichever
/// nodes listen at the host's addresses.
/// </summary>
internal static class PeerSetting
{
    private const string DnsPrefix = "dns:";

    /// <summary>
    /// Whether the string has the <c>dns:</c> prefix. Returns false for a string such as <c>dns:7001</c>, which is a host named "dns"
    /// followed by a port.
    /// </summary>
    public static bool HasDnsPrefix(string text)
    {
        var trimmed = SettingText.Trim(text);
        return trimmed.StartsWith(DnsPrefix, StringComparison.OrdinalIgnoreCase)
            && trimmed.AsSpan(DnsPrefix.Length).ContainsAnyExceptInRange('0', '9');
    }

    /// <summary>Parses <c>dns:HOST:PORT</c>, where the host may be an IP address. Returns null for any other string.</summary>
    public static DnsEndPoint? ParseDnsHost(string text) => HasDnsPrefix(text) ? ParseHost(SettingText.Trim(text)[DnsPrefix.Length..]) : null;

    /// <summary>Returns an error message, or null if the string is valid.</summary>
    public static string? Validate(string text)
    {
        if (SettingText.CheckLength(text) is { } lengthProblem)
            return lengthProblem;
        if (HasDnsPrefix(text))
            return ParseDnsHost(text) is null ? $"'{SettingText.Visible(text)}' is not dns:HOST:PORT" : null;
        if (EndpointAddress.IsResolvable(text, out var problem))
            return null;
        var hosts = Array.ConvertAll(text.Split(','), SettingText.Trim);
        return Array.Exists(hosts, host => ParseHost(host) is null) ? problem
            : $"{problem}. To connect to any node at that address without knowing its id, write "
                + SettingText.EscapeAndTruncate(DnsPrefix + string.Join($",{DnsPrefix}", hosts), minLengthBeforeTruncation: 500);
    }

    private static DnsEndPoint? ParseHost(string text)
    {
        if (!IPEndPoint.TryParse(text, out var endPoint))
            return EndpointAddress.TryParseHost(text);
        var isWildcard = endPoint.Port == 0 || endPoint.Address.Equals(IPAddress.Any) || endPoint.Address.Equals(IPAddress.IPv6Any);
        return isWildcard ? null : new DnsEndPoint(endPoint.Address.ToString(), endPoint.Port);
    }
}
