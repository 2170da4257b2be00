namespace Mosaik.ServiceDiscovery.Protocol;

/// <summary>
/// An announced service and its URLs. A node publishes a text description of its services in its peer entry, under the key
/// <c>services/1</c>. Each line has a service name followed by the URLs.
/// </summary>
internal sealed record ServiceOffer(string Name, IReadOnlyList<Uri> Urls)
{
    /// <summary>The key of the description in the peer entry.</summary>
    public const string DescriptionKey = "services/1";

    public static bool IsValidName(string name) => name.Length > 0 && name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.');

    /// <summary>Parses an HTTP(S) URL with only a scheme, host and port. Returns null otherwise, as for a Unix socket.</summary>
    /// <remarks><see cref="Uri"/> rejects ASP.NET Core's wildcard hosts <c>*</c> and <c>+</c>, so they are replaced with <c>[::]</c>.</remarks>
    public static Uri? ParseUrl(string? text) =>
        Uri.TryCreate(text?.Replace("://*", "://[::]", StringComparison.Ordinal).Replace("://+", "://[::]", StringComparison.Ordinal), UriKind.Absolute, out var url)
        && url is { Scheme: "http" or "https", PathAndQuery: "/", UserInfo: "", Fragment: "", Port: > 0 }
            ? url
            : null;

    public static string Format(IEnumerable<ServiceOffer> offers) => string.Join(
        '\n', offers.Select(static offer => string.Join(' ', offer.Urls.Select(static url => url.GetLeftPart(UriPartial.Authority)).Prepend(offer.Name))));

    /// <summary>Parses a description. Invalid URLs are skipped, because a later version may have written them.</summary>
    public static ServiceOffer[] Parse(string text) =>
        [.. text.Split('\n').Select(static line => line.Split(' ')).Select(static words => new ServiceOffer(words[0], [.. words[1..].Select(ParseUrl).OfType<Uri>()]))];
}
