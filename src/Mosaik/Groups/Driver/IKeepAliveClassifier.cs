namespace Mosaik.Groups.Driver;

/// <summary>A state machine that receives commands even while the application is idle. Such commands alone cause no upload to the backup.</summary>
internal interface IKeepAliveClassifier<in TCommand>
{
    /// <summary>Whether a command only proves that a process is alive, as a lease renewal does.</summary>
    bool IsKeepAlive(TCommand command);
}
