namespace Mosaik;

/// <summary>The result of <see cref="Network.CheckReadiness()"/>.</summary>
public sealed class NodeReadiness
{
    internal NodeReadiness(bool isReady, IReadOnlyList<string> reasons, IReadOnlyList<string> restartReasons) =>
        (IsReady, Reasons, RestartReasons) = (isReady, reasons, restartReasons);

    /// <summary>Whether the node may receive requests, and a rolling update may replace the next replica. Use it for a readiness probe.</summary>
    public bool IsReady { get; }

    /// <summary>Whether the node has stopped, or has a fault that a restart of the process can fix. Use it for a liveness probe.</summary>
    public bool NeedsRestart => RestartReasons.Count > 0;

    /// <summary>
    /// Why the node is not ready, as sentences. A ready node lists the groups that wait for more replicas. The sentences name groups and
    /// peer addresses, but no paths or secrets.
    /// </summary>
    public IReadOnlyList<string> Reasons { get; }

    /// <summary>The subset of <see cref="Reasons"/> that require a restart.</summary>
    internal IReadOnlyList<string> RestartReasons { get; }

    /// <summary>Returns "Ready." or "Not ready.", followed by the reasons.</summary>
    /// <returns>The text.</returns>
    public override string ToString() => string.Join(' ', [IsReady ? "Ready." : "Not ready.", .. Reasons]);
}
