namespace Mosaik.Simulation.Collections;

/// <summary>What the members of a world have in common.</summary>
internal enum CollectionsVariant
{
    /// <summary>Nothing.</summary>
    Any,

    /// <summary>Four voters, whose troubles come while they found their group.</summary>
    Founding,

    /// <summary>Half of them are plain, as Rust members.</summary>
    Plain,

    /// <summary>All have a data directory and count a majority; any number of them may crash.</summary>
    Disks,
}
