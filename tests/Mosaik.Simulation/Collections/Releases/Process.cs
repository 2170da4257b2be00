namespace Mosaik.Simulation.Collections.Releases;

/// <summary>One run of a release on a node.</summary>
internal sealed class Process(int node, Release release, Network network, AccountMap map)
{
    public int Node => node;

    public Release Release => release;

    public Network Network => network;

    public AccountMap Map => map;

    public bool IsCompatible => release is Release.Old or Release.New;

    /// <summary>
    /// Whether the release conflicts with every directory that has entries. <see cref="Release.Reusing"/> does not: a replica that has missed
    /// release 2 opens its directory, and only its peers refuse it.
    /// </summary>
    public bool IsRefusedAtOnce => release is Release.OtherFormat or Release.Reordered;

    /// <summary>When the process was first seen online after a note had been committed.</summary>
    public TimeSpan? SawNoteAt { get; set; }

    /// <summary>Whether the process is stopping or has crashed.</summary>
    public bool HasEnded { get; set; }

    public override string ToString() => $"n{node} ({release})";
}
