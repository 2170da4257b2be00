using Mosaik.Primitives;

namespace Mosaik;

/// <content>The safe defaults, and their exceptions.</content>
public sealed partial record NetworkOptions
{
    /// <summary>
    /// The options of a node that has the safe defaults of <c>AddMosaikCluster</c> without a host. Add your settings with a <c>with</c>
    /// expression. The node refuses to start without a <see cref="Key"/>. It refuses to open a group or collection without
    /// <see cref="Replicas"/>, a durable <see cref="DataDirectory"/> and a way to find peers. It serializes values as JSON, and logs its
    /// health findings. <see cref="Allow"/> names deliberate exceptions.
    /// </summary>
    /// <remarks>
    /// With <see cref="Replicas"/> set to 1, and without a key, peers or <see cref="BindAddresses"/>, the node is a single node. It needs no
    /// key, because it listens only on loopback and meets no other node.
    /// </remarks>
    public static NetworkOptions SafeDefaults => new() { HasSafeDefaults = true, Format = DatumFormat.Json(), IsFormatChosen = false, ReportsHealth = true };

    /// <summary>The risks that the node accepts deliberately. The default is <see cref="Allowances.None"/>.</summary>
    public Allowances Allow { get; init; }

    /// <summary>
    /// Whether the network includes nodes of the Rust <c>mosaik</c> crate. They can prove no key, have no disk or fixed quorum, and cannot
    /// read JSON. If true, the node therefore needs no <see cref="Key"/> and no <see cref="DataDirectory"/>, and its defaults are
    /// <c>Safety.Available</c> and <see cref="DatumFormat.Postcard"/>. All other checks still apply. The default is false.
    /// </summary>
    public bool RustCompatible { get; init; }

    /// <summary>Whether the options derive from <see cref="SafeDefaults"/>, so that the node applies <see cref="ClusterRequirements"/>.</summary>
    internal bool HasSafeDefaults { get; init; }

    /// <summary>The configuration section of a production node with the safe defaults, whose missing settings are findings. Null for other nodes.</summary>
    internal string? ProductionSection { get; init; }

    /// <summary>The directory in which the node records its address for the CLI, or null.</summary>
    internal string? AddressDirectory { get; init; }

    /// <summary>Whether <see cref="SingleNode"/> has generated <see cref="Key"/>, which the CLI then gets with the node's address.</summary>
    internal bool IsKeyGenerated { get; init; }
}
