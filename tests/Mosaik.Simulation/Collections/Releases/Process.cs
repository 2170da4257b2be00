namespace Mosaik.Simulation.Collections.Releases;

/// <summary>One run of a release on a node.</summary>
internal sealed class Process(int node, Release release, Network network, AccountMap map)
{
    public int Node => node;

    public Release Release => release;

    public Network Network => network;

    public AccountMap Map => map;

    public bool IsCompatible => release is Release.Old or Release.New;

    /// <summary>Whether the process is stopping or has crashed.</summary>
    public bool HasEnded { get; set; }

    public override string ToString() => $"n{node} ({release})";
}
