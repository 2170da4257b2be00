namespace Mosaik.Hosting.Driver;

/// <summary>
/// Delays background work until the node's data is usable. A readiness probe keeps HTTP requests away from collections that are still
/// empty, but has no effect on jobs and leader-only services.
/// </summary>
internal sealed class DataReadiness(IServiceProvider provider, NodeRegistration node)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Returns null as soon as the data is usable, or the reason why the data is still unusable after the timeout.</summary>
    public async Task<string?> WaitAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        // The node's clock is used because a test may have frozen the host's clock.
        var context = node.ResolveNetwork(provider).Groups.Context;
        var deadline = context.Now + timeout;
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var reason = context.Discovery.Driver.Readiness.DescribeUnusableComponent(context.Now, excludedComponent: null)
                ?? (HasPendingLiveSettings() ? "The live settings have not been applied yet." : null);
            if (reason is null || context.Now >= deadline)
                return reason;
            await Task.Delay(PollInterval, context.TimeProvider, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Like <see cref="WaitAsync"/>, but also waits until the node's collections have every write that was acknowledged before the call.
    /// Each of the two waits has the timeout.
    /// </summary>
    public async Task<string?> WaitUntilCurrentAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        await WaitAsync(timeout, cancellationToken).ConfigureAwait(false)
        ?? await node.ResolveNetwork(provider).Collections.CatchUpAllAsync(timeout, cancellationToken).ConfigureAwait(false);

    // Live settings are configuration that is read from a replicated map. Only the default node, which has no service key, loads them.
    private bool HasPendingLiveSettings() => node.Key is null && LiveSettings.FindAll(provider).Any(static settings => settings.IsPending());
}
