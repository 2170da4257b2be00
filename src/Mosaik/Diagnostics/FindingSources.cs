using System.Collections.Immutable;

namespace Mosaik.Diagnostics;

/// <summary>
/// Collects the findings (health problems and notices) of a node's modules for the status, the log, the health checks and the metrics. The
/// sources are polled, so a finding disappears when its source stops returning it, and a module that is stuck can still be reported.
/// Thread-safe.
/// </summary>
internal sealed class FindingSources
{
    public const int MaxFindings = 32;

    private ImmutableList<Registration> _registrations = [];

    /// <summary>Adds a source, and returns an object whose disposal removes the source.</summary>
    /// <param name="source">Returns the current findings. It is called on any thread, several times per second, and must not block.</param>
    public IDisposable Register(Func<IEnumerable<Finding>> source)
    {
        var registration = new Registration(this, source);
        ImmutableInterlocked.Update(ref _registrations, registrations => registrations.Add(registration));
        return registration;
    }

    /// <summary>Returns the current findings, most severe first.</summary>
    public IReadOnlyList<Finding> GetFindings() =>
    [
        .. Volatile.Read(ref _registrations).SelectMany(static registration => registration.GetFindings())
            .OrderByDescending(static finding => finding.Level).DistinctBy(static finding => (finding.Code, finding.Summary, finding.Group)).Take(MaxFindings),
    ];

    private sealed class Registration(FindingSources owner, Func<IEnumerable<Finding>> source) : IDisposable
    {
        public Finding[] GetFindings()
        {
            try
            {
                return [.. source()];
            }
            catch (Exception error)
            {
                // A broken source must neither hide the other findings nor let the node appear healthy.
                return
                [
                    new Finding(
                        "check-failed", FindingLevel.Degraded, "A health evaluation has failed.", $"The evaluation threw {error.GetType().Name}.",
                        "The status may omit problems.", "Restart the node, and report the failure to the maintainers of Mosaik."),
                ];
            }
        }

        public void Dispose() => ImmutableInterlocked.Update(ref owner._registrations, registrations => registrations.Remove(this));
    }
}
