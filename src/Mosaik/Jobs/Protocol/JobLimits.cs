namespace Mosaik.Jobs.Protocol;

/// <summary>The bounds of a work queue. They are part of the state machine, so all members must agree on them.</summary>
internal static class JobLimits
{
    public const int PayloadBytes = 1024 * 1024;
    public const int NameLength = 64;

    /// <summary>The length of an id, a key, a schedule or a trace state.</summary>
    public const int TextLength = 512;

    public const int ErrorLength = 2000;
    public const int Groups = 64;
    public const int Schedules = 1024;
    public const int Concurrency = 1024;

    /// <summary>The length of each list in a command, and the delayed jobs that one command makes ready in each consumer group.</summary>
    public const int BatchItems = 1024;

    /// <summary>The bytes that a job or a remembered id is charged in addition to its content.</summary>
    public const int Overhead = 128;

    public const long LeaseMs = TimeSpan.MillisecondsPerDay;
    public const long DelayMs = 3650 * TimeSpan.MillisecondsPerDay;
}
