namespace Mosaik.Groups.Protocol;

/// <summary>Receives the jobs that a state machine enqueues. The options are opaque here, because work queues are a higher layer.</summary>
internal interface IJobSink
{
    void Enqueue(string queue, object? value, object? options);
}
