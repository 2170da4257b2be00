namespace Mosaik.Jobs.Protocol;

// Refuses this process's worker in the consumer group "default" if another application has a worker there, because each application would
// receive only some of the jobs. A process announces its application in its name, as "node (id) [application]".
//
// The process decides when it applies its own first offer. Of two applications that start together, exactly the later one in the log is thus
// refused. It returns the jobs that this offer has received, and withdraws the offer.
internal sealed partial class JobSessionCore
{
    private bool _isAdmitted, _isRivalAlive;

    /// <summary>The application for whose sake this process's worker in the default group is refused, or null.</summary>
    public string? RivalApplication { get; private set; }

    /// <summary>Returns the applications that have a worker in the default group.</summary>
    public string[] GetDefaultGroupApplications() =>
    [
        .. Replica.Processes.Where(static process => process.FindOffer(WorkerOptions.DefaultGroup) is not null)
            .Select(static process => ParseApplication(process.Heartbeat.Node))
            .OfType<string>().Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal),
    ];

    // Returns null if the process has announced no application.
    private static string? ParseApplication(string processName) =>
        processName.EndsWith(']') && processName.Split(") [") is [_, .., var lastPart] ? lastPart[..^1] : null;

    private bool IsRefused(LocalWorker worker) => RivalApplication is not null && worker.Offer.Group == WorkerOptions.DefaultGroup;

    private void CheckApplications(JobCommand command)
    {
        if (_isAdmitted || !_workers.Exists(static worker => worker.Offer.Group == WorkerOptions.DefaultGroup) || ParseApplication(NodeName) is not { } application)
            return;
        var applications = GetDefaultGroupApplications();
        var rival = Array.Find(applications, other => other != application);
        var sender = Array.Exists(command.WorkerHeartbeat.Offers, static offer => offer.Group == WorkerOptions.DefaultGroup)
            ? ParseApplication(command.WorkerHeartbeat.Node)
            : null;
        if (RivalApplication is null && sender is not null && command.Number.Session == _sessionId)
        {
            // The other processes that a sole member sees have ended.
            (RivalApplication, _isRivalAlive) = (_leases.SoleHolder is null ? rival : null, false);
            _isAdmitted = RivalApplication is null;
        }
        else if (RivalApplication is not null)
        {
            // The rival may be a crashed process, or may have been refused itself. But an application that only restarts keeps its backlog.
            _isRivalAlive |= sender == RivalApplication;
            if (rival is null && (!_isRivalAlive || applications.Contains(application, StringComparer.Ordinal)))
                RivalApplication = null;
        }
    }
}
