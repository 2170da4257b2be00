using System.ComponentModel;
using Mosaik.Networking;

namespace Mosaik.AspNetCore;

/// <summary>Settings of SignalR on several servers.</summary>
public sealed class MosaikSignalROptions
{
    /// <summary>
    /// Keeps apart the hubs of programs that share a network and have hub classes of the same full name; default empty. The same on all
    /// servers of one program.
    /// </summary>
    public string Prefix { get; set; } = "";

    /// <summary>The key of the node that <c>AddKeyedMosaik</c> has added; null (the default) = the node of <c>AddMosaik</c>.</summary>
    public string? NodeKey { get; set; }

    /// <summary>
    /// How many bytes of messages may wait for one client before it is disconnected; default 32 MiB. A message counts for 256 bytes more
    /// than it has, and is in memory once for all the clients that it waits for.
    /// </summary>
    public long MaxBytesPerClient { get; set; } = 32L * 1024 * 1024;

    /// <summary>
    /// How long the other servers have to say whether they have a connection, when its groups are changed or it is asked for a result;
    /// default 30 s.
    /// </summary>
    public TimeSpan ResponseTimeout { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>Whether the backplane counts for the readiness and liveness of the node. The default is true.</summary>
    public bool AffectsReadiness { get; set; } = true;

    /// <summary>The former name of <see cref="ResponseTimeout"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public TimeSpan AnswerTimeout { get => ResponseTimeout; set => ResponseTimeout = value; }

    internal void Validate()
    {
        if (MaxBytesPerClient < 1)
            throw Invalid(nameof(MaxBytesPerClient), "must be at least 1");
        if (ResponseTimeout <= TimeSpan.Zero || ResponseTimeout > TimeSpan.FromDays(1))
            throw Invalid(nameof(ResponseTimeout), "must be longer than zero, and at most a day");
    }

    private static MosaikConfigurationException Invalid(string property, string problem) =>
        new($"{nameof(MosaikSignalROptions)}.{property}", problem);
}
