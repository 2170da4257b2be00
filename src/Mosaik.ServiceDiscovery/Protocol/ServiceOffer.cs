namespace Mosaik.ServiceDiscovery.Protocol;

/// <summary>A service that a server has, and where. The description <c>services/1</c> of its node has a line for each: the name, then URLs.</summary>
internal sealed record ServiceOffer(string Name, IReadOnlyList<Uri> Urls)
{
    /// <summary>The name of that description.</summary>
    public const string Description = "services/1";

    public static bool IsName(string name) => name.Length > 0 && name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.');

    /// <summary>Null for all but scheme, host and port of HTTP, such as the socket files on which a server may listen.</summary>
    public static Uri? ReadUrl(string? text) =>
        Uri.TryCreate(text?.Replace("://*", "://[::]", StringComparison.Ordinal).Replace("://+", "://[::]", StringComparison.Ordinal), UriKind.Absolute, out var url)
        && url is { Scheme: "http" or "https", PathAndQuery: "/", UserInfo: "", Fragment: "", Port: > 0 }
            ? url
            : null;

    public static string Write(IEnumerable<ServiceOffer> offers) => string.Join(
        '\n', offers.Select(static offer => string.Join(' ', offer.Urls.Select(static url => url.GetLeftPart(UriPartial.Authority)).Prepend(offer.Name))));

    /// <summary>What cannot be read is left out: a later version may have written it.</summary>
    public static ServiceOffer[] Read(string text) =>
        [.. text.Split('\n').Select(static line => line.Split(' ')).Select(static words => new ServiceOffer(words[0], [.. words[1..].Select(ReadUrl).OfType<Uri>()]))];
}
