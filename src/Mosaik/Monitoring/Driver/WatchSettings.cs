namespace Mosaik.Monitoring.Driver;

/// <summary>How a network is watched.</summary>
internal sealed record WatchSettings
{
    /// <summary>The time between an answer of a node and the next question.</summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>Whether the node that watches is part of the picture, as that of an application is.</summary>
    public bool ShowsItself { get; init; }

    /// <summary>Whether nodes are to find out whom they reach, which costs each a connection per partner.</summary>
    public bool Probes { get; init; } = true;

    /// <summary>Texts from which ids were made, for those that no node tells.</summary>
    public IReadOnlyList<string> Names { get; init; } = [];

    /// <summary>Nodes that are asked at a time; of further ones only what discovery knows is shown.</summary>
    public int MaxAsked { get; init; } = 256;
}
