using Mosaik.Groups.Protocol;

namespace Mosaik.Groups.Driver;

/// <summary>Rejects the jobs of a state machine that has declared no work queues.</summary>
internal sealed class MissingOutbox : IJobSink
{
    /// <summary>Ends the message of each mistake in a job. A restart does not help, because it applies the same command again.</summary>
    public const string Remedy = "Unless Apply catches this exception, the group stops at this command until you deploy a corrected release.";

    public static MissingOutbox Instance { get; } = new();

    public void Enqueue(string queue, object? value, object? options) => throw new InvalidOperationException(
        $"The state machine cannot enqueue a job, because it has not declared the work queue \"{queue}\". Implement IJobPublisher, and list the name in WorkQueues. "
        + Remedy);
}
