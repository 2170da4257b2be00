namespace Mosaik.Simulation.Collections;

/// <summary>The variants of the world <c>collections</c>.</summary>
internal enum CollectionsVariant
{
    /// <summary>The default, without constraints.</summary>
    Any,

    /// <summary>Four voters, with faults during the bootstrap.</summary>
    Founding,

    /// <summary>Half of the members behave like Rust nodes, without .NET extensions.</summary>
    Plain,

    /// <summary>All members have a data directory and require a quorum. Any number of them may crash.</summary>
    Disks,
}
