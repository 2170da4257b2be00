using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <summary>
/// Which relay servers a node uses to be reached where no direct way leads to it. A relay forwards sealed datagrams between nodes.
/// </summary>
public abstract record RelayMode
{
    private RelayMode()
    {
    }

    /// <summary>The public relays of n0, the makers of iroh. They see which nodes talk to each other, and when.</summary>
    public static RelayMode Default { get; } = new PublicRelays();

    /// <summary>None: no relay is contacted, and those of peers are not used.</summary>
    public static RelayMode Disabled { get; } = new NoRelays();

    /// <summary>
    /// The given relays. The nearest one is where peers find the node, and another one takes its place when it fails: name two.
    /// </summary>
    /// <param name="urls">At least one, such as <c>https://relay.example.org</c> or <c>http://10.0.0.1:3340</c>.</param>
    /// <returns>The mode.</returns>
    public static RelayMode Custom(params IReadOnlyList<string> urls) =>
        new CustomRelays(urls is null ? [] : [.. urls.Select(ToCanonical)]);

    /// <summary>What a setting says that lists relays: nothing is <see cref="Disabled"/>, <c>public</c> alone is <see cref="Default"/>.</summary>
    /// <param name="urls">The list.</param>
    /// <returns>The mode.</returns>
    public static RelayMode FromSetting(IReadOnlyList<string> urls) => urls switch
    {
        null or [] => Disabled,
        ["public"] => Default,
        _ => Custom(urls),
    };

    /// <summary>The relays; none if there shall be none.</summary>
    internal abstract IReadOnlyList<string> Urls { get; }

    /// <summary>The form in which nodes tell each other; a text that has none stays as it is, and is refused by the options.</summary>
    private static string ToCanonical(string url) => url is null ? url! : RelayUrl.Canonical(url) ?? url; // null is refused by the options, too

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
