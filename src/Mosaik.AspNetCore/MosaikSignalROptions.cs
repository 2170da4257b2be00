using Mosaik.Networking;

namespace Mosaik.AspNetCore;

/// <summary>Options for the SignalR backplane.</summary>
public sealed class MosaikSignalROptions
{
    /// <summary>
    /// A prefix for hub names. Set it when different applications in one network have hub classes with the same full name. It must be the
    /// same on all servers of one application. The default is an empty string.
    /// </summary>
    public string Prefix { get; set; } = "";

    /// <summary>
    /// The service key of a node registered with <c>AddKeyedMosaik</c>. Null (the default) uses the node registered
    /// with <c>AddMosaik</c>.
    /// </summary>
    public string? NodeKey { get; set; }

    /// <summary>
    /// The maximum number of message bytes that may be queued for one client before it is disconnected. The default is
    /// 32 MiB. Each message counts as its size plus 256 bytes. A message that is queued for several clients is held in
    /// memory only once.
    /// </summary>
    public long MaxBytesPerClient { get; set; } = 32L * 1024 * 1024;

    /// <summary>
    /// How long to wait for the other servers to report whether they host a client connection. The timeout applies to calls that change a
    /// connection's groups or request a client result. It is extended while data is being transferred. If a server has crashed or is
    /// unreachable, the wait stops after about 2 s. The default is 30 s.
    /// </summary>
    public TimeSpan ResponseTimeout { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>Whether the backplane affects the readiness and liveness of the node. The default is true.</summary>
    public bool AffectsReadiness { get; set; } = true;

    internal void Validate()
    {
        if (MaxBytesPerClient < 1)
            throw CreateOptionError(nameof(MaxBytesPerClient), "must be at least 1");
        if (ResponseTimeout <= TimeSpan.Zero || ResponseTimeout > TimeSpan.FromDays(1))
            throw CreateOptionError(nameof(ResponseTimeout), "must be greater than zero and at most one day");
    }

    private static MosaikConfigurationException CreateOptionError(string property, string problem) =>
        new($"{nameof(MosaikSignalROptions)}.{property}", problem);
}
