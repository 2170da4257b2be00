using Mosaik.Collections.Driver;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// Decides which writes the reads of a function's handler must see. With read-your-writes, they see all writes before the call.
/// If it is turned off, a leader-only handler sees the writes before its node's election, as a leader-only service does.
/// </summary>
internal sealed class HandlerReadScopes(IServiceProvider provider, Type handlerType, Func<CancellationToken>? getLeadershipToken)
{
    private readonly bool _usesReadYourWrites = provider.UsesReadYourWrites;
    private volatile Leadership? _leadership;

    /// <summary>Null if the handler allows stale reads.</summary>
    public ReadProfile? Profile { get; } = ReadProfile.IsExempt(handlerType) ? null : new();

    /// <summary>Starts the scope of a call, or returns null if the call needs none.</summary>
    public ReadScope? Begin()
    {
        if (_usesReadYourWrites)
            return ReadScope.Begin();
        if (Profile is null || getLeadershipToken?.Invoke() is not { } token)
            return null;
        var leadership = _leadership;
        if (leadership is null || leadership.Token != token)
            _leadership = leadership = new Leadership(ReadBarrier.LastStartedRound, token);
        return ReadScope.Begin(leadership.StartRound);
    }

    private sealed record Leadership(long StartRound, CancellationToken Token);
}
