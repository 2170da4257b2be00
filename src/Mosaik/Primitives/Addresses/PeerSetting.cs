using System.Net;

namespace Mosaik.Primitives;

/// <summary>A first contact as settings name it: <c>ID@HOST:PORT</c>, or <c>dns:HOST:PORT</c> for whoever listens at the addresses of a host.</summary>
internal static class PeerSetting
{
    private const string Prefix = "dns:";

    /// <summary>Whether a text is meant as one without an id. <c>dns:7001</c> is a host of that name.</summary>
    public static bool HasPrefix(string text) => SettingText.Trim(text) is var meant
        && meant.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase) && meant.AsSpan(Prefix.Length).ContainsAnyExceptInRange('0', '9');

    /// <summary>The host of <c>dns:HOST:PORT</c>, which may be an IP address; null for all other texts.</summary>
    public static DnsEndPoint? HostOf(string text) => HasPrefix(text) ? ParseHost(SettingText.Trim(text)[Prefix.Length..]) : null;

    /// <summary>What is wrong with a text, in words for people; null = nothing.</summary>
    public static string? ProblemOf(string text)
    {
        if (HasPrefix(text))
            return HostOf(text) is null ? $"'{SettingText.Visible(text)}' is not dns:HOST:PORT" : null;
        return EndpointAddress.IsResolvable(text, out var problem) ? null
            : ParseHost(SettingText.Trim(text)) is null ? problem
            : $"{problem}. To connect to any node at that address without knowing its id, write {Prefix}{SettingText.Trim(text)}";
    }

    private static DnsEndPoint? ParseHost(string text) => IPEndPoint.TryParse(text, out var at)
        ? at.Port == 0 || at.Address.Equals(IPAddress.Any) || at.Address.Equals(IPAddress.IPv6Any) ? null : new DnsEndPoint(at.Address.ToString(), at.Port)
        : EndpointAddress.TryParseHost(text);
}
