namespace Mosaik;

/// <summary>The result of <see cref="Network.CheckReadiness()"/>.</summary>
public sealed class NodeReadiness
{
    internal NodeReadiness(bool isReady, IReadOnlyList<string> reasons, IReadOnlyList<string> restartReasons) =>
        (IsReady, Reasons, RestartReasons) = (isReady, reasons, restartReasons);

    /// <summary>
    /// Whether the node can serve requests, which also means that a rolling update can proceed to the next replica. Use this value for a
    /// readiness probe.
    /// </summary>
    public bool IsReady { get; }

    /// <summary>Whether the node has stopped, or has a fault that a restart of the process can fix. Use it for a liveness probe.</summary>
    public bool NeedsRestart => RestartReasons.Count > 0;

    /// <summary>
    /// The reasons why the node is not ready, as full sentences. If the node is ready, the list describes any groups that are still waiting
    /// for more replicas. The text may contain group names and peer addresses, but never file paths or secrets.
    /// </summary>
    public IReadOnlyList<string> Reasons { get; }

    /// <summary>Whether every reason why the node is not ready affects all replicas, as an election does.</summary>
    internal bool IsOutageShared { get; init; }

    /// <summary>The subset of <see cref="Reasons"/> that require a restart.</summary>
    internal IReadOnlyList<string> RestartReasons { get; }

    /// <summary>Returns "Ready." or "Not ready.", followed by the reasons.</summary>
    /// <returns>The text.</returns>
    public override string ToString() => string.Join(' ', [IsReady ? "Ready." : "Not ready.", .. Reasons]);
}
