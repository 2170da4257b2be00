namespace Mosaik.Backups.Driver;

/// <summary>The parts that the URLs of all cloud stores share. Errors never quote the URL, because a mistaken URL may contain a secret.</summary>
internal sealed class CloudStoreUrl
{
    private readonly Dictionary<string, string> _options = new(StringComparer.Ordinal);

    /// <exception cref="FormatException">The URL does not have the expected form, or its query has other options than allowed.</exception>
    public CloudStoreUrl(Uri url, string expectedFormat, params string[] allowedOptions)
    {
        if (url.Host.Length == 0 || !url.IsDefaultPort || url.UserInfo.Length > 0 || url.Fragment.Length > 0)
            throw new FormatException($"The URL must have the form {expectedFormat}, without credentials or a port.");
        foreach (var option in url.Query.TrimStart('?').Split('&', StringSplitOptions.RemoveEmptyEntries))
        {
            var nameAndValue = option.Split('=', 2);
            var name = nameAndValue[0];
            var value = nameAndValue.Length == 2 ? nameAndValue[1] : "";
            if (value.Length == 0 || !allowedOptions.Contains(name) || _options.ContainsKey(name))
                throw new FormatException($"The query of the URL may only set {string.Join(" and ", allowedOptions)}, and must not repeat an option.");
            _options.Add(name, Uri.UnescapeDataString(value));
        }

        if (GetOption("endpoint") is { } text)
        {
            Endpoint = Uri.TryCreate(text, UriKind.Absolute, out var endpoint) && endpoint.Scheme is "http" or "https"
                ? endpoint
                : throw new FormatException("The option endpoint must start with https:// or http://.");
        }

        var path = Uri.UnescapeDataString(url.AbsolutePath).Trim('/');
        Prefix = path.Length > 0 ? path + "/" : "";
    }

    /// <summary>The path with a trailing slash and no leading slash, or an empty string.</summary>
    public string Prefix { get; }

    /// <summary>The address of the service, or null for the provider's public cloud.</summary>
    public Uri? Endpoint { get; }

    public string? GetOption(string name) => _options.GetValueOrDefault(name);
}
