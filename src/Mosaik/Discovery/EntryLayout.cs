namespace Mosaik.Discovery;

/// <summary>The wire layout in which a node publishes its peer entry. A node reads both layouts, whichever it publishes.</summary>
public enum EntryLayout
{
    /// <summary>
    /// The node publishes <see cref="V04"/> while it knows a peer that reads only that layout and no peer that reads only
    /// <see cref="V03"/>. Otherwise it publishes <see cref="V03"/>.
    /// </summary>
    Automatic,

    /// <summary>The layout of Rust mosaik 0.3, which all .NET releases can read.</summary>
    V03,

    /// <summary>The layout of Rust mosaik 0.4.</summary>
    V04,
}
