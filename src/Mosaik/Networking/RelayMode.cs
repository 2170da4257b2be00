using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <summary>
/// Specifies the relay servers through which a node can be reached when there is no direct path, for example behind
/// NAT. A relay forwards encrypted datagrams between nodes.
/// </summary>
public abstract record RelayMode
{
    private RelayMode()
    {
    }

    /// <summary>
    /// Uses the public relays of n0, the developers of iroh. These relays can see which nodes communicate, and when.
    /// </summary>
    public static RelayMode Default { get; } = new PublicRelays();

    /// <summary>Uses no relays, including those that peers publish.</summary>
    public static RelayMode Disabled { get; } = new NoRelays();

    /// <summary>
    /// Uses the given relays. The node publishes the nearest relay and fails over to another if that one is
    /// unavailable, so specify at least two for high availability.
    /// </summary>
    /// <param name="urls">
    /// One or more relay URLs, such as <c>https://relay.example.org</c> or <c>http://10.0.0.1:3340</c>.
    /// </param>
    /// <returns>The mode.</returns>
    public static RelayMode Custom(params IReadOnlyList<string> urls) =>
        new CustomRelays(urls is null ? [] : [.. urls.Select(ToCanonical)]);

    /// <summary>
    /// Creates a mode from a configured list of relays. An empty list means <see cref="Disabled"/>, the single value
    /// <c>public</c> means <see cref="Default"/>, and any other list means <see cref="Custom"/>.
    /// </summary>
    /// <param name="urls">The configured values.</param>
    /// <returns>The mode.</returns>
    public static RelayMode FromSetting(IReadOnlyList<string> urls) => urls switch
    {
        null or [] => Disabled,
        ["public"] => Default,
        _ => Custom(urls),
    };

    /// <summary>The relay URLs. The list is empty if relays are disabled.</summary>
    internal abstract IReadOnlyList<string> Urls { get; }

    /// <summary>Returns the canonical URL that nodes exchange. An invalid URL is returned unchanged, and fails options validation.</summary>
    private static string ToCanonical(string url) => url is null ? url! : RelayUrl.Canonicalize(url) ?? url; // null also fails validation

    internal sealed record PublicRelays : RelayMode
    {
        internal override IReadOnlyList<string> Urls { get; } =
            [.. new[] { "use1-1", "usw1-1", "euc1-1", "aps1-1" }.Select(static host => $"https://{host}.relay.n0.iroh.link./")];
    }

    internal sealed record NoRelays : RelayMode
    {
        internal override IReadOnlyList<string> Urls => [];
    }

    internal sealed record CustomRelays(IReadOnlyList<string> Relays) : RelayMode
    {
        internal override IReadOnlyList<string> Urls => Relays;
    }
}
