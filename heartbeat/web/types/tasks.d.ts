// vmha tasks; a node with an older release lacks the optional fields.
interface Task {
  is_detached?: boolean;
  sentence?: string;
}
interface TaskList {
  tasks: Task[];
  unknown: Record<string, string>;
}
