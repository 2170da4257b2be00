using System.Diagnostics.CodeAnalysis;
using System.Net;

namespace Mosaik.Primitives;

/// <content>Formats and parses the string form: <c>ID@IP:PORT,IP:PORT</c>, or a bare id.</content>
public sealed partial class EndpointAddress
{
    /// <summary>
    /// Returns the id as 64 hexadecimal digits, followed by <c>@</c> and the comma-separated addresses if there are
    /// any. <see cref="Parse"/> accepts the result unless it contains custom addresses.
    /// </summary>
    public override string ToString() => Addresses.IsEmpty ? Id.ToString() : $"{Id}@{string.Join(',', Addresses)}";

    /// <summary>
    /// Parses an address of the form <c>ID@IP:PORT,IP:PORT</c>, or an id alone. White space around the parts, a
    /// trailing comma and the case of the id are ignored. The trailing slash of a relay URL is optional.
    /// </summary>
    /// <param name="text">For example <c>3b6a…da29@192.168.1.10:4433</c>.</param>
    /// <returns>The address.</returns>
    /// <exception cref="FormatException">
    /// The string is malformed. The message names the invalid part and the expected format.
    /// </exception>
    public static EndpointAddress Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return TryParse(text, out var address, out var problem) ? address : throw new FormatException(problem);
    }

    /// <summary>Tries to parse an address in the format that <see cref="Parse"/> accepts.</summary>
    /// <param name="text">The string.</param>
    /// <param name="address">The address.</param>
    /// <param name="problem">A human-readable description of the error, or null on success.</param>
    /// <returns>True if the string was parsed.</returns>
    public static bool TryParse(
        string text, [NotNullWhen(true)] out EndpointAddress? address, [NotNullWhen(false)] out string? problem)
    {
        ArgumentNullException.ThrowIfNull(text);
        address = null;
        if (!TrySplitId(text, out var id, out var parts, out problem))
            return false;

        var addresses = new List<TransportAddress>();
        foreach (var part in parts)
        {
            if (ParseTransportAddress(part) is not { } transport)
            {
                problem = $"'{SettingText.Visible(part)}' is not IP:PORT";
                return false;
            }

            addresses.Add(transport);
        }

        address = new EndpointAddress(id, addresses);
        return true;
    }

    /// <summary>Parses the id, and splits the rest of the string into trimmed addresses.</summary>
    private static bool TrySplitId(string text, out PeerId id, out string[] parts, [NotNullWhen(false)] out string? problem)
    {
        (id, parts, problem) = (default, [], SettingText.CheckLength(text));
        if (problem is not null)
            return false;
        var atSignIndex = text.IndexOf('@', StringComparison.Ordinal);
        var idText = SettingText.Trim(atSignIndex < 0 ? text : text[..atSignIndex]);
        parts = atSignIndex < 0 ? [] : [.. text[(atSignIndex + 1)..].Split(',').Select(SettingText.Trim)];
        if (parts is [_, .., ""]) // a trailing comma
            parts = parts[..^1];
        if (!PeerId.TryParse(idText.ToLowerInvariant(), null, out id))
            problem = $"'{SettingText.Visible(idText)}' is not a peer id, which must be the 64 hexadecimal digits of an Ed25519 public key";
        else if (parts.Length > 0 && Array.TrueForAll(parts, IsWildcard))
            problem = $"'{SettingText.Visible(parts[0])}' is a wildcard address, which can be bound but not connected to. Use the IP "
                + "address or name of the peer's host";
        return problem is null;
    }

    private static TransportAddress? ParseTransportAddress(string part) =>
        TransportAddress.TryParse(RelayUrl.Canonicalize(part) ?? part, out var address) ? address : null;

    private static bool IsWildcard(string part) =>
        ParseTransportAddress(part) is TransportAddress.Ip { Address: var ip } && (ip.Equals(IPAddress.Any) || ip.Equals(IPAddress.IPv6Any));
}
