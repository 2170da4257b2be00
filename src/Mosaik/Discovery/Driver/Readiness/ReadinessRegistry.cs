using Mosaik.Discovery.Protocol.Readiness;

namespace Mosaik.Discovery.Driver.Readiness;

/// <summary>
/// The components that determine a node's readiness: its open groups, collections, caches and broadcasts (docs/operations/health-checks.md). A
/// component is registered from the time it is opened until its last handle is closed, even if it has failed. Thread-safe.
/// </summary>
/// <param name="seeds">Tracks whether this node has reached its seed nodes.</param>
internal sealed class ReadinessRegistry(SeedTracker seeds)
{
    private static readonly TimeSpan MaxResultAge = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly List<IReadinessComponent> _components = [];
    private volatile int _version; // counts the added components, so that an addition invalidates the cached evaluation
    private volatile Evaluation? _cachedEvaluation;

    /// <summary>The components, in the order in which they were opened.</summary>
    public IReadinessComponent[] Components
    {
        get
        {
            lock (_lock)
                return [.. _components];
        }
    }

    public void Add(IReadinessComponent component)
    {
        lock (_lock)
        {
            _components.Add(component);
            _version++;
        }
    }

    public void Remove(IReadinessComponent component)
    {
        lock (_lock)
            _components.Remove(component);
    }

    /// <summary>Returns the node-wide state that all components are evaluated against.</summary>
    public ReadinessContext GetContext() =>
        seeds.GetReadinessContext() with { HasMultiVoterQuorum = Array.Exists(Components, static component => component.HasMultiVoterQuorum) };

    /// <summary>
    /// Describes a component that cannot serve calls, or returns null if background work can use all components. Unlike the readiness
    /// probe, this check also waits for a component that a rolling update has not yet brought online.
    /// </summary>
    /// <remarks>
    /// Every work queue calls this method before it starts jobs, so the result is reused briefly unless a component was added. Two unusable
    /// components are cached, because the caller may exclude one.
    /// </remarks>
    public string? DescribeUnusableComponent(TimeSpan now, IReadinessComponent? excludedComponent)
    {
        var evaluation = _cachedEvaluation;
        var version = _version;
        if (evaluation is null || evaluation.Version != version || now - evaluation.EvaluatedAt >= MaxResultAge)
        {
            var context = GetContext();
            var unusableComponents = Components.Where(static component => component.AffectsReadiness)
                .Select(component => (Component: component, Result: component.CheckReadiness(context)))
                .Where(static item => item.Result is { State: not ComponentState.Ready, IsOnlyWarning: false })
                .Select(static item => (item.Component, item.Component.Describe(item.Result)));
            _cachedEvaluation = evaluation = new(version, now, [.. unusableComponents.Take(2)]);
        }

        return Array.Find(evaluation.UnusableComponents, item => item.Component != excludedComponent).Reason; // null if nothing is found
    }

    private sealed record Evaluation(int Version, TimeSpan EvaluatedAt, (IReadinessComponent Component, string Reason)[] UnusableComponents);
}
