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
    /// Whether the process must suspend the map before it loads anything. A replica that has missed release 2 may open its directory with
    /// <see cref="Release.Reusing"/>, and only its peers refuse it.
    /// </summary>
    public required bool IsRefusedAtOnce { get; init; }

    /// <summary>When an update of this process first stored a value with a note.</summary>
    public TimeSpan? WroteNoteAt { get; set; }

    /// <summary>Whether the process is stopping or has crashed.</summary>
    public bool HasEnded { get; set; }

    public override string ToString() => $"n{node} ({release})";
}
