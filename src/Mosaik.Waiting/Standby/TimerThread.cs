namespace Mosaik.Waiting;

/// <summary>
/// Runs the timers of all nodes in the process on a dedicated thread. The runtime's timers are unsuitable, because they fire only on the
/// thread pool.
/// </summary>
internal static class TimerThread
{
    private static readonly TimeSpan MaxSleep = TimeSpan.FromHours(1);
    private static readonly long Epoch = TimeProvider.System.GetTimestamp();

    // A binary min-heap of the scheduled entries. Also serves as the lock for all state.
    private static readonly List<Entry> Heap = [];
    private static bool IsStarted;
    private static TimeSpan NextWakeUp;

    private static TimeSpan Now => TimeProvider.System.GetElapsedTime(Epoch);

    /// <summary>Schedules an entry to fire once after a delay, replacing any earlier due time.</summary>
    public static void Schedule(Entry entry, TimeSpan delay)
    {
        var now = Now;
        var due = delay < TimeSpan.MaxValue - now ? now + delay : TimeSpan.MaxValue;
        lock (Heap)
        {
            if (entry.Index < 0)
            {
                entry.Index = Heap.Count;
                Heap.Add(entry);
            }

            entry.Due = due;
            Place(entry, entry.Index);
            if (!IsStarted)
            {
                new Thread(Run) { IsBackground = true, Name = "Mosaik timers" }.UnsafeStart();
                IsStarted = true;
            }
            else if (due < NextWakeUp)
            {
                NextWakeUp = due;
                Monitor.Pulse(Heap);
            }
        }
    }

    public static void Cancel(Entry entry)
    {
        lock (Heap)
        {
            if (entry.Index < 0)
                return;
            var last = Heap[^1];
            Heap.RemoveAt(Heap.Count - 1);
            if (last != entry)
                Place(last, entry.Index);
            entry.Index = -1;
        }
    }

    private static void Run()
    {
        while (true)
            FireNext();
    }

    private static void FireNext() => WaitForNext().Fire();

    private static Entry WaitForNext()
    {
        lock (Heap)
        {
            for (var now = Now; Heap.Count == 0 || Heap[0].Due > now; now = Now)
            {
                // Keep the planned wake-up time even if its entry was cancelled. Schedule wakes this thread only for an earlier due time,
                // so repeatedly setting and cancelling timeouts causes no extra wake-ups.
                var next = Heap.Count > 0 && Heap[0].Due - now < MaxSleep ? Heap[0].Due : now + MaxSleep;
                NextWakeUp = NextWakeUp > now && NextWakeUp < next ? NextWakeUp : next;
                Monitor.Wait(Heap, (int)Math.Ceiling((NextWakeUp - now).TotalMilliseconds));
            }

            var first = Heap[0];
            Cancel(first);
            return first;
        }
    }

    /// <summary>Inserts an entry at a vacant heap index, and sifts the entry up or down to restore the heap order.</summary>
    private static void Place(Entry entry, int index)
    {
        while (index > 0 && Heap[(index - 1) / 2].Due > entry.Due)
            index = Move((index - 1) / 2, index);
        for (var child = (2 * index) + 1; child < Heap.Count; child = (2 * index) + 1)
        {
            if (child + 1 < Heap.Count && Heap[child + 1].Due < Heap[child].Due)
                child++;
            if (Heap[child].Due >= entry.Due)
                break;
            index = Move(child, index);
        }

        (Heap[index], entry.Index) = (entry, index);

        static int Move(int from, int to)
        {
            (Heap[to] = Heap[from]).Index = to;
            return from;
        }
    }

    /// <summary>An action that can be scheduled.</summary>
    /// <param name="fire">Runs on the timer thread, so it must not block or throw.</param>
    public sealed class Entry(Action fire)
    {
        public TimeSpan Due { get; set; }

        public int Index { get; set; } = -1;

        public void Fire() => fire();
    }
}
