namespace Mosaik.Simulation.Collections.Releases;

/// <summary>A release of the application. Only the first two are compatible with the data.</summary>
internal enum Release
{
    /// <summary>Stores <see cref="OldAccount"/>.</summary>
    Old,

    /// <summary>Stores <see cref="Account"/>.</summary>
    New,

    /// <summary>Stores <see cref="OldAccount"/>, but in the other format.</summary>
    OtherFormat,

    /// <summary>Stores <see cref="ReorderedAccount"/>.</summary>
    Reordered,

    /// <summary>Stores <see cref="ReusingAccount"/>.</summary>
    Reusing,
}
