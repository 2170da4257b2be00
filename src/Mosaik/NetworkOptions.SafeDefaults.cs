using Mosaik.Primitives;

namespace Mosaik;

/// <content>The safe defaults, and their exceptions.</content>
public sealed partial record NetworkOptions
{
    /// <summary>
    /// The options that a missing argument means, which equal <c>new NetworkOptions()</c>. The node stays on its machine, admits only the
    /// processes of its user, and keeps every acknowledged write there. It serializes values as JSON, and logs its health findings.
    /// </summary>
    /// <remarks>
    /// A node that leaves its machine refuses to start without a <see cref="Key"/>. It refuses to open a group or collection without
    /// <see cref="Replicas"/>, a durable <see cref="DataDirectory"/> and a way to find peers. <see cref="Allow"/> names deliberate exceptions.
    /// </remarks>
    public static NetworkOptions SafeDefaults => new();

    /// <summary>The risks that the node accepts deliberately. The default is <see cref="Allowances.None"/>.</summary>
    public Allowances Allow { get; init; }

    /// <summary>
    /// Whether the network includes nodes of the Rust <c>mosaik</c> crate. They can prove no key, have no disk or fixed quorum, and cannot
    /// read JSON. If true, the node therefore needs no <see cref="Key"/> and no <see cref="DataDirectory"/>, and its defaults are
    /// <c>Safety.Available</c>, <see cref="DatumFormat.Postcard"/> and <c>LagPolicy.Disconnect</c>. All other checks still apply.
    /// The default is false.
    /// </summary>
    public bool RustCompatible { get; init; }

    /// <inheritdoc cref="StartOrigin"/>
    internal StartOrigin Origin { get; init; } = StartOrigin.Code;

    /// <summary>The directory in which the node records its address for the CLI, or null.</summary>
    internal string? AddressDirectory { get; init; }

    /// <summary>Whether <see cref="SingleNode"/> has generated <see cref="Key"/>, which the CLI then gets with the node's address.</summary>
    internal bool IsKeyGenerated { get; init; }
}
