namespace Mosaik.Quic.Driver;

/// <summary>A work item that runs under the endpoint's <see cref="DriverLock"/>.</summary>
internal interface IDriverWorkItem
{
    /// <summary>The next item in the <see cref="WorkQueue"/>. Only the queue may change this property while the item is queued.</summary>
    IDriverWorkItem? Next { get; set; }

    /// <summary>Runs on the thread that holds the lock. An exception stops the endpoint.</summary>
    void Run();
}
