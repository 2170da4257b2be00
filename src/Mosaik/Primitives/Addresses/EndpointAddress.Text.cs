using System.Diagnostics.CodeAnalysis;
using System.Net;

namespace Mosaik.Primitives;

/// <content>The text form that people pass around: <c>ID@IP:PORT,IP:PORT</c>, or a bare id.</content>
public sealed partial class EndpointAddress
{
    /// <summary>
    /// The id in 64 hexadecimal digits, then, if there are addresses, <c>@</c> and the addresses separated by commas.
    /// <see cref="Parse"/> reads it back, except for custom addresses.
    /// </summary>
    public override string ToString() => Addresses.IsEmpty ? Id.ToString() : $"{Id}@{string.Join(',', Addresses)}";

    /// <summary>
    /// Reads the text form. White space around its parts, a comma at the end and capitals in the id do not matter; a relay may be written
    /// without its last slash.
    /// </summary>
    /// <param name="text">For example <c>3b6a…da29@192.168.1.10:4433</c>.</param>
    /// <returns>The address.</returns>
    /// <exception cref="FormatException">The message names the part that is wrong and what is expected
    /// there.</exception>
    public static EndpointAddress Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return TryParse(text, out var address, out var problem) ? address : throw new FormatException(problem);
    }

    /// <summary>Reads the text form without an exception.</summary>
    /// <param name="text">The text.</param>
    /// <param name="address">The address.</param>
    /// <param name="problem">What is wrong, in words for people.</param>
    /// <returns>False when the text has another form.</returns>
    public static bool TryParse(
        string text, [NotNullWhen(true)] out EndpointAddress? address, [NotNullWhen(false)] out string? problem)
    {
        ArgumentNullException.ThrowIfNull(text);
        (address, problem) = (null, null);
        if (!TryCut(text, out var id, out var parts, out problem))
            return false;

        var addresses = new List<TransportAddress>();
        foreach (var part in parts)
        {
            if (ParsePart(part) is not { } transport)
            {
                problem = $"'{SettingText.Visible(part)}' is not IP:PORT";
                return false;
            }

            addresses.Add(transport);
        }

        address = new EndpointAddress(id, addresses);
        return true;
    }

    /// <summary>The id, and the texts of the addresses as they are meant.</summary>
    private static bool TryCut(string text, out PeerId id, out string[] parts, [NotNullWhen(false)] out string? problem)
    {
        var at = text.IndexOf('@', StringComparison.Ordinal);
        var name = SettingText.Trim(at < 0 ? text : text[..at]);
        parts = at < 0 ? [] : [.. text[(at + 1)..].Split(',').Select(SettingText.Trim)];
        if (parts is [_, .., ""])
            parts = parts[..^1];
        if (!PeerId.TryParse(name.ToLowerInvariant(), null, out id))
            problem = $"'{SettingText.Visible(name)}' is not a peer id, which must be the 64 hexadecimal digits of an Ed25519 public key";
        else if (parts.Length > 0 && Array.TrueForAll(parts, IsEveryAddress))
            problem = $"'{parts[0]}' is a wildcard address, which can be bound but not connected to. Use the IP "
                + "address or name of the peer's host";
        else
            problem = null;
        return problem is null;
    }

    private static TransportAddress? ParsePart(string part) =>
        TransportAddress.TryParse(RelayUrl.Canonical(part) ?? part, out var address) ? address : null;

    private static bool IsEveryAddress(string part) =>
        ParsePart(part) is TransportAddress.Ip { Address: var ip } && (ip.Equals(IPAddress.Any) || ip.Equals(IPAddress.IPv6Any));
}
